TWICE = "broker 1 votes for two candidates in epoch"
CANDIDATE_LOG = "candidate_log = (asked.last_offset_epoch, asked.last_offset)"
LEARN = "self.learn(asked.replica_epoch, leader=NOBODY)"
HEARD = "self.heard_at = self.broker.now"
STORE = "self.broker.files.replace(VOTE_FILE, json.dumps([epoch, vote]).encode())"
NEW = "replace(self.state, leader=leader, leader_epoch=epoch)"
BECOME = f"self.become({NEW})"
CHANGES = "leader != self.state.leader"
FORGETS = "`voted_for` is None, not"
SEND = "votes = self.send_vote_requests(is_pre_vote)"

MISTAKES = {
    "Raft.enter": [
        (" or vote is not None", "", FORGETS),
        (STORE, f"{STORE.replace('vote]', 'None]')}; {STORE}", "at every moment"),
        (HEARD, "pass", "`heard_at` is not"),
        (BECOME, f"if {CHANGES}: {BECOME}", "and epoch 3"),
        (BECOME, f"if {CHANGES} or leader == NOBODY: {BECOME}", "and epoch 3"),
        (BECOME, f"if leader != NOBODY: {BECOME}", "state has leader 3"),
        (BECOME, f"if role != 'Prospective': {BECOME}", "state has leader 3"),
        (BECOME, f"if role != 'Unattached': {BECOME}", "and epoch 4"),
        (BECOME, f"if {CHANGES}: {BECOME}\n    else: self.state = {NEW}", "does not fetch"),
        (
            BECOME,
            f"if self.state != {NEW}: {BECOME}\n    else: self.state = {NEW}",
            "does not fetch",
        ),
        (
            "state, leader=leader",
            "state, leader=self.state.leader if leader < 0 else leader",
            "state has leader 3",
        ),
        (HEARD, f"if {CHANGES}: {HEARD}", "`heard_at` is not"),
        (HEARD, f"if vote is None: {HEARD}", "`heard_at` is not"),
        (STORE, f"if {CHANGES} or leader == NOBODY: {STORE}", "a restart has"),
        (STORE, f"if role != 'Follower': {STORE}", "a restart has"),
        (STORE, f"if role != 'Follower' or vote: {STORE}", "a restart has"),
        (HEARD, f"{HEARD}\n    if role == 'Follower': {STORE}", "a restart has"),
        ("[epoch, vote]", "[epoch, vote or (leader if leader > 0 else None)]", "a restart has"),
        (HEARD, f"{HEARD}\n    if role == 'Follower': vote = leader; {STORE}", "a restart has"),
        (
            HEARD,
            f"{HEARD}\n    if role == 'Follower': self.voted_for = vote",
            "`voted_for` is None",
        ),
        (HEARD, f"{HEARD}\n    if role == 'Leader': {STORE}", "a restart has"),
        (
            "self.voted_for = vote",
            "if vote or leader == NOBODY: self.voted_for = vote",
            "`voted_for` is 2",
        ),
        (
            "epoch > self.epoch",
            f"epoch > self.epoch and ({CHANGES} or leader < 0)",
            "`self.epoch` is 3",
        ),
    ],
    "Raft.handle_vote": [
        (
            "candidate not in self.followers",
            "(candidate not in self.followers and not asked.pre_vote)",
            "grants a pre-vote to broker 9",
        ),
        (
            "self.learn(",
            "if not (asked.pre_vote and self.hears_leader()): self.learn(",
            "responds with the epoch 5",
        ),
        ("self.state.leader == NOBODY", "not self.hears_leader()", "which the silent 2 has won"),
        ("self.vote_response(grants)", "grants", "returns a bool, which is no"),
        (  # the same as `epoch >= own epoch and offset >= own offset`
            CANDIDATE_LOG,
            "candidate_log = min(asked.last_offset_epoch, self.log.last_epoch), asked.last_offset",
            "even if it is shorter",
        ),
        (LEARN, f"{LEARN}; {HEARD}", "A refusal must not restart its timer"),
        (", vote=candidate", "", "its `voted_for` is None"),
        (", vote=candidate)", "); self.voted_for = candidate", TWICE),
    ],
    "Raft.campaign": [
        ('"Prospective", self.epoch', '"Prospective", self.epoch, vote=own_id', "vote is now 1"),
        ("await self.store(", "if not self.log.end_offset: await self.store(", "Each one must"),
        (
            "(is_pre_vote=False):\n",
            "(is_pre_vote=False):\n        self.enter('Candidate', self.epoch + 1, vote=own_id)\n",
            'enters "Candidate" in epoch 3',
        ),
        (
            "=False):\n",
            "=False):\n        self.enter('Unattached', self.epoch)\n",
            'stops following 3, and enters "Unattached" in epoch 2',
        ),
        (
            "=True):\n",
            "=True):\n        self.enter('Unattached', self.epoch)\n",
            'stops following 3, and enters "Unattached" in epoch 0',
        ),
        ('self.enter("Prosp', 'if not self.voted_for: self.enter("Prosp', '"Candidate" twice'),
        ("await self.ask_for_votes(is_pre_vote=True)", "True", "its epoch goes from 1 to"),
        (", vote=own_id)", "); self.voted_for = own_id", "Its own vote must survive a crash"),
        (
            "await self.ask_for_votes(is_pre_vote=False)",
            "self.ask_for_votes(is_pre_vote=False)",
            "Without `await`",
        ),
    ],
    "Raft.ask_for_votes": [
        ("self.state is state", "self.state.leader == NOBODY", "nobody has voted for it"),
        (" and self.state is state", "", 'enters "Leader" in epoch 2'),
        ("self.state is state", "self.epoch == state.leader_epoch", "hears that 3 leads epoch 0"),
        ("> len", ">= len", "only 2 of 4 voters"),
        ("len(self.broker.addresses)", "len(votes)", "leads before any other voter"),
        (", ELECTION_TIMEOUT_MS", "", "not begun a second attempt"),
        ("wait(has_majority,", "wait(lambda: False,", "does not lead in 600 ms"),
        ("sum(votes.values())", "len(votes)", "only 1 of 3 voters"),
    ],
    "Raft.advance": [
        ("offset > self.epoch_start", "True", "can still win"),
        ("offset > self.epoch_start", "offset >= self.epoch_start", "can still win"),
        ("offset > self.epoch_start", "self.log.last_epoch == self.epoch", "can still win"),
        ("reverse=True", "", "Two of four voters are no majority"),
        ("[self.log.end_offset]", "[]", "must be 1, but is 0"),
        ("self.commit(offset)", "self.high_watermark = offset", "only `self.commit` applies"),
    ],
}

# Bugs that Raft implementations have had, in the form of MISTAKES. Each names its report on GitHub.
REPORTED = {
    "Raft.enter": [
        # camunda/camunda#5356: it forgets its vote when it hears who leads
        ("vote is not None", "vote is not None or leader != NOBODY", FORGETS),
        # hazelcast/hazelcast#16643: a leader forgets its vote when it resigns
        ("vote is not None", "vote is not None or role == 'Resigned'", "has led epoch 1, but"),
        # microsoft/CCF#8094: each step down clears the vote, also within an epoch
        ("epoch > self.epoch", "epoch >= self.epoch", FORGETS),
        # ktoso/akka-raft#56: a candidate forgets its vote when it begins to follow
        (
            "vote is not None",
            "vote is not None or (role, self.voted_for) == ('Follower', self.broker.node_id)",
            "stands in epoch 1, but votes",
        ),
        # canonical/raft#196: a pre-vote clears the vote
        ("vote is not None", "vote is not None or role == 'Prospective'", FORGETS),
        # datatechnology/cornerstone#65 (only suspected there): the vote is not on disk
        (STORE, "pass", "a restart has"),
    ],
    "Raft.handle_vote": [
        # vesoft-inc/nebula#2419: it refuses its own candidate's second request
        ("self.voted_for == candidate", "False", "missed the first answer"),
        # nats-io/nats-server#5021: the response has an outdated epoch
        (
            "self.vote_response(grants)",
            "with_partitions(VoteResponse, {KEY: {'leader_epoch': self.log.last_epoch}})",
            "is asked in epoch 5, but responds with the epoch",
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
            "had a majority only in epoch 1",
        ),
        # camunda/camunda#1068: it takes its next role although it has become a follower
        (" and self.state is state", "", "stops following 3"),
    ],
    "Raft.advance": [
        # logcabin/logcabin#44, canonical/raft#220, async-raft/async-raft#108, bakwc/PySyncObj#169
        ("offset > self.epoch_start", "True", "can still win"),
    ],
}

STEPS_BACK = {
    "Raft.ask_for_votes": [{" and self.state is state": ""}, {"> len(": ">= len("}],
    "Raft.campaign": [
        {'await self.store(("leader", own_id))': "pass"},
        {
            'self.enter("Prospective", self.epoch)': "pass",
            "await self.ask_for_votes(is_pre_vote=True)": "True",
        },
        {", vote=own_id": ""},
    ],
    "Raft.handle_vote": [
        {" or candidate not in self.followers": ""},
        {"asked.pre_vote": "False"},
        {" and self.state.leader == NOBODY": ""},
        {"candidate_log >= own_log": "True"},
        {"asked.replica_epoch < self.epoch": "False"},
        {"self.voted_for is not None": "False", "if grants and": "if False and"},
    ],
    "Raft.advance": [{"offset > self.epoch_start": "True"}, {"reverse=True": ""}],
    "Raft.enter": [{STORE: "pass"}, {"self.voted_for = vote": "pass"}],
}

ANSWERS = {
    "Raft.enter": """\
def enter(self, role, epoch, leader=-1, vote=None):
    self.heard_at = self.broker.now
    self.become(replace(self.state, leader=leader, leader_epoch=epoch))
    self.broker.emit("quorum_role", role=role, epoch=epoch, leader=leader)
    if epoch > self.epoch:
        self.voted_for = None
    self.epoch = epoch
    self.voted_for = vote or self.voted_for
    self.broker.files.replace(VOTE_FILE, json.dumps([epoch, self.voted_for]).encode())""",
    "Raft.handle_vote": """\
async def handle_vote(self, request):
    asked = partitions_of(request)[KEY]
    self.learn(asked.replica_epoch, NOBODY)
    if asked.replica_epoch < self.epoch or asked.replica_id not in self.followers:
        return self.vote_response(False)
    if (asked.last_offset_epoch, asked.last_offset) < (self.log.last_epoch, self.log.end_offset):
        return self.vote_response(False)
    if asked.pre_vote:
        return self.vote_response(not self.hears_leader())
    if self.voted_for is None and self.state.leader == NOBODY:
        self.enter("Follower", self.epoch, asked.replica_id, asked.replica_id)
    return self.vote_response(self.voted_for == asked.replica_id)""",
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
