"""For each task with stages, a first version that thinks only of the ordinary case."""

SIMPLEST = {
    "Partition.write": """
async def write(self, batch, acks, timeout_ms):
    offset = self.log.end_offset
    stamp(batch, 0, read_header(batch), offset, self.state.leader_epoch)
    self.log.append(batch)
    self.advance()
    return offset""",
    "Consumer.poll": """
def poll(self, timeout_ms=0):
    self.block(lambda: any(self.fetched.values()), timeout_ms)
    with self.host.entered():
        polled = {index: records for index, records in self.fetched.items() if records}
        for index, records in polled.items():
            self.fetched[index] = []
            self.move(index, records[-1].offset + 1)
    return polled""",
    "Consumer.talk_to": """
async def talk_to(self, broker):
    wanted = self.wanted_from(broker)
    for index, result in (await self.ask_for(broker, wanted)).items():
        if wanted[index] in ("earliest", "latest"):
            self.move(index, result.offset)
        else:
            self.fetched[index] = records_in(result.records)""",
    "Broker.handle_fetch": """
async def handle_fetch(self, request):
    return with_partitions(fetch.FetchResponse, self.read_partitions(request))""",
    "Coordinator.commit_offset": """
async def commit_offset(self, request, topic, index, asked):
    await self.store_offset(request.group_id, topic, index, asked)""",
    "Group.watch": """
async def watch(self, name):
    while True:
        timeout_ms = self.members[name].request.session_timeout_ms
        await self.broker.sleep(timeout_ms)
        if self.broker.now - self.members[name].heard_at > timeout_ms * MS:
            return await self.leave(name)""",
    "Group.begin_generation": """
async def begin_generation(self):
    self.generation += 1
    self.state = COMPLETING""",
    "Group.sync": """
async def sync(self, request):
    for each in request.assignments:
        self.assignments[each.member_id] = each.assignment
    return sync_group.SyncGroupResponse(assignment=self.assignments[request.member_id])""",
    "Replica.advance": """
def advance(self):
    self.commit(min(each.end_offset for each in self.followers.values()))""",
    "Replica.on_fetch": """
def on_fetch(self, follower, offset):
    follower.end_offset = offset
    self.advance()""",
    "Replica.belongs_in_isr": """
def belongs_in_isr(self, replica):
    if replica == self.broker.node_id:
        return True
    lag = self.broker.now - self.followers[replica].caught_up_at
    return lag <= self.broker.config.replica_lag_time_max_ms * MS""",
    "Replica.copy": """
def copy(self, data):
    for position, header in batches(data.records):
        self.log.append(data.records[position : position + header.size_bytes])""",
    "Replica.follow": """
async def follow(self, state):
    while True:
        self.copy(await self.fetch_from_leader())""",
    "Raft.ask_for_votes": """
async def ask_for_votes(self, is_pre_vote):
    votes = self.send_vote_requests(is_pre_vote)
    await self.broker.wait(lambda: sum(votes.values()) >= 2, ELECTION_TIMEOUT_MS)
    return sum(votes.values()) >= 2""",
    "Raft.campaign": """
async def campaign(self):
    self.enter("Candidate", self.epoch + 1)
    if await self.ask_for_votes(False):
        self.enter("Leader", self.epoch, leader=self.broker.node_id)""",
    "Raft.handle_vote": """
async def handle_vote(self, request):
    asked = partitions_of(request)[KEY]
    self.enter("Follower", asked.replica_epoch, leader=asked.replica_id, vote=asked.replica_id)
    return self.vote_response(True)""",
    "Raft.advance": """
def advance(self):
    ends = sorted([self.log.end_offset, *(each.end_offset for each in self.followers.values())])
    self.commit(ends[len(ends) // 2])""",
    "Raft.enter": """
def enter(self, role, epoch, leader=-1, vote=None):
    self.epoch = epoch
    self.heard_at = self.broker.now
    self.broker.emit("quorum_role", role=role, epoch=epoch, leader=leader)
    self.become(replace(self.state, leader=leader, leader_epoch=epoch))""",
    "Failover.without_dead": """
def without_dead(self, old, alive):
    isr = [each for each in old.isr if each in alive]
    new = with_isr(self.broker, old, isr)
    return replace(new, leader=isr[0], leader_epoch=old.leader_epoch + 1)""",
    "Failover.decide": """
async def decide(self, alive, returned=-1):
    await self.broker.metadata.store(("brokers", list(alive.items())))
    for old in self.states():
        new = replace(self.elect(old, alive), partition_epoch=old.partition_epoch + 1)
        await self.broker.metadata.store(("partition", asdict(new)))""",
    "Failover.watch": """
async def watch(self):
    limit = self.broker.config.broker_session_timeout_ms * MS
    while True:
        await self.broker.sleep(100)
        for each in [*self.alive] if self.broker.metadata.is_leader else []:
            if self.broker.now - self.heard_at[each] > limit:
                await self.decide({it: value for it, value in self.alive.items() if it != each})""",
}
