TWICE = "broker 1 votes for two candidates in epoch"
CANDIDATE_LOG = "candidate_log = (asked.last_offset_epoch, asked.last_offset)"
LEARN = "self.learn(asked.replica_epoch, leader=NOBODY)"
HEARD = "self.heard_at = self.broker.now"
STORE = "self.broker.files.replace(VOTE_FILE, json.dumps([epoch, vote]).encode())"
SEND = "votes = self.send_vote_requests(is_pre_vote)"

MISTAKES = {
    "Raft.enter": [
        (" or vote is not None", "", TWICE),
        (STORE, f"{STORE.replace('vote]', 'None]')}; {STORE}", "at every moment"),
        (HEARD, "pass", "it has just begun to follow 2, but"),
    ],
    "Raft.handle_vote": [
        ("self.state.leader == NOBODY", "not self.hears_leader()", "which the silent 2 has won"),
        ("with_partitions(VoteResponse, {KEY: result})", "result", "returns a dict, which is no"),
        (  # the same as `epoch >= own epoch and offset >= own offset`
            CANDIDATE_LOG,
            "candidate_log = min(asked.last_offset_epoch, self.log.last_epoch), asked.last_offset",
            "the election never ends",
        ),
        (LEARN, f"{LEARN}; {HEARD}", "A refusal must not restart its timer"),
        (", vote=candidate", "", TWICE),
    ],
    "Raft.campaign": [
        ("await self.store(", "if not self.log.end_offset: await self.store(", "Each one must"),
        (
            "(is_pre_vote=False):\n",
            "(is_pre_vote=False):\n        self.enter('Candidate', self.epoch + 1, vote=own_id)\n",
            "without a new pre-vote",
        ),
        ("await self.ask_for_votes(is_pre_vote=True)", "True", "it counts its epoch up from 1 to"),
        (", vote=own_id)", "); self.voted_for = own_id", "Its own vote was not on its disk"),
        (
            "await self.ask_for_votes(is_pre_vote=False)",
            "self.ask_for_votes(is_pre_vote=False)",
            "Without `await`",
        ),
    ],
    "Raft.ask_for_votes": [
        (" and self.state is state", "", "Now epoch 2 can have two leaders"),
        ("self.state is state", "self.epoch == state.leader_epoch", "within one epoch too"),
        ("> len", ">= len", "leads with 2 of 4 votes"),
        ("len(self.broker.addresses)", "len(votes)", "not only of those that have answered"),
        (", ELECTION_TIMEOUT_MS", "", "this election never ends"),
        ("wait(has_majority,", "wait(lambda: False,", "does not lead at once"),
        ("sum(votes.values())", "len(votes)", "leads with 2 of 4 votes"),
    ],
    "Raft.advance": [
        ("offset > self.epoch_start", "True", "figure 8"),
        ("offset > self.epoch_start", "offset >= self.epoch_start", "figure 8"),
        ("offset > self.epoch_start", "self.log.last_epoch == self.epoch", "figure 8"),
        ("reverse=True", "", "Two of four voters are no majority"),
        ("[self.log.end_offset]", "[]", "is 0, not 3"),
        ("self.commit(offset)", "self.high_watermark = offset", "only `self.commit` applies"),
    ],
}

# Bugs that Raft implementations have had, in the form of MISTAKES. Each names its report on GitHub.
REPORTED = {
    "Raft.enter": [
        # camunda/camunda#5356: it forgets its vote when it hears who leads
        ("vote is not None", "vote is not None or leader != NOBODY", TWICE),
        # hazelcast/hazelcast#16643: a leader forgets its vote when it resigns
        ("vote is not None", "vote is not None or role == 'Resigned'", "has led epoch 1, but"),
        # microsoft/CCF#8094: each step down clears the vote, also within an epoch
        ("epoch > self.epoch", "epoch >= self.epoch", TWICE),
        # ktoso/akka-raft#56: a candidate forgets its vote when it begins to follow
        (
            "vote is not None",
            "vote is not None or (role, self.voted_for) == ('Follower', self.broker.node_id)",
            "stands in epoch 1, but votes",
        ),
        # canonical/raft#196: a pre-vote clears the vote
        ("vote is not None", "vote is not None or role == 'Prospective'", TWICE),
        # datatechnology/cornerstone#65 (only suspected there): the vote is not on disk
        (STORE, "pass", TWICE),
    ],
    "Raft.handle_vote": [
        # vesoft-inc/nebula#2419: it refuses its own candidate's second request
        ("self.voted_for == candidate", "False", "does not repeat its vote"),
        # nats-io/nats-server#5021: the response has an outdated epoch
        (
            '"leader_epoch": self.epoch',
            '"leader_epoch": self.log.last_epoch',
            "is asked in epoch 5, but answers leader_epoch=",
        ),
        # vesoft-inc/nebula#2405: an old message moves the epoch back
        (LEARN, f"self.epoch = min(self.epoch, asked.replica_epoch); {LEARN}", "has heard of 5"),
    ],
    "Raft.ask_for_votes": [
        # andreev-io/little-raft#44: a vote of an earlier epoch counts
        (
            SEND,
            f"{SEND}; all_votes = vars(self).setdefault(f'votes {{is_pre_vote}}', []); "
            "all_votes.append(votes); import collections; votes = collections.ChainMap(*all_votes)",
            "counts a vote of epoch 1 in a later epoch",
        ),
        # camunda/camunda#1068: it takes its next role although it has become a follower
        (" and self.state is state", "", "two leaders"),
    ],
    "Raft.advance": [
        # logcabin/logcabin#44, canonical/raft#220, async-raft/async-raft#108, bakwc/PySyncObj#169
        ("offset > self.epoch_start", "True", "figure 8"),
    ],
}

ANSWERS = {
    "Raft.ask_for_votes": """\
async def ask_for_votes(self, is_pre_vote):
    epoch = self.epoch
    votes = self.send_vote_requests(is_pre_vote)
    for _ in range(ELECTION_TIMEOUT_MS // 10):
        if self.epoch != epoch or self.state.leader != NOBODY:
            return False
        if 2 * list(votes.values()).count(True) > len(self.followers) + 1:
            return True
        await self.broker.sleep(10)
    return False""",
    "Raft.advance": """\
def advance(self):
    for offset in range(self.log.end_offset, self.epoch_start, -1):
        copies = 1 + sum(it.end_offset >= offset for it in self.followers.values())
        if copies > len(self.broker.addresses) // 2:
            return self.commit(offset)""",
}
