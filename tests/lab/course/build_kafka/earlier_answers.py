"""Our answers for the first version of `tiny/`. Learners have stored functions like these.

Do not update them. They use the names of the files in `tiny/`, so this file is only read.
"""
# ruff: noqa: F821


class Log:
    def append(self, batch: bytes | bytearray) -> None:
        """Add a batch that begins at `end_offset`."""
        header, active = read_header(batch), self.segments[-1]
        size_bytes, limit = active.size_bytes, self.config.log_segment_bytes
        # The other arguments say that neither its age nor its index ends a segment.
        if size_bytes and self.node.rules.rolls(size_bytes, len(batch), 0, False, limit, NEVER):
            active = self.open_segment()
            self.emit("roll", base_offset=self.end_offset)
        active.file.append(batch)
        active.file.flush()
        self.remember(header)
        offsets = {"base_offset": header.base_offset, "last_offset": header.last_offset}
        self.emit("append", **offsets, size_bytes=len(batch), leader_epoch=self.last_epoch)

    def recover_segment(self, segment: Segment) -> None:
        with suppress(CorruptBatch):  # the log ends before the first batch that is not intact
            for position, header in segment.headers(0):
                check_crc(segment.file.read(position, header.size_bytes), 0, header)
                self.remember(header)

    def read(self, offset: int, end_offset: int, max_bytes: int) -> bytes:
        """The batches from `offset` up to `end_offset`, as far as they are in one segment.

        The last one may be cut off at `max_bytes`, and the reader fetches it again. The first one
        is always whole, or a large batch would block its readers for ever (KIP-74).
        """
        if offset >= end_offset or max_bytes <= 0:
            return b""
        later = bisect_right(self.segments, offset, key=lambda segment: segment.base_offset)
        segment = self.segments[later - 1]
        start, end = segment.position_of(offset), segment.position_of(end_offset)
        _, first = next(segment.headers(start))
        return segment.file.read(start, min(end - start, max(max_bytes, first.size_bytes)))


class Segment:
    def position_of(self, offset: int) -> int:
        """Where the first batch begins that has this offset or a later one."""
        nearest = bisect_right(self.index, offset, key=lambda entry: entry[0]) - 1
        for position, header in self.headers(self.index[max(nearest, 0)][1]):
            if header.last_offset >= offset:
                return position
        return self.size_bytes


class Tasks:
    def poll(self, now: int) -> int:
        """Run the tasks until all of them wait. Returns the time when the first wait is over."""
        self.now = now
        while ready := [task for task, (done, end) in self.waiting.items() if end <= now or done()]:
            for task in ready:
                del self.waiting[task]
                with suppress(StopIteration):  # the task has returned
                    self.waiting[task] = task.send(None)
        return min((end for _, end in self.waiting.values()), default=NEVER)


class Partition:
    async def write(self, batch: bytearray, acks: int, timeout_ms: int) -> int:
        """Append a batch, unless it is a retry, and wait for `acks`. Returns its first offset."""
        header, epoch = read_header(batch), self.state.leader_epoch
        if (offset := self.find_duplicate(header)) is None:
            offset = self.log.end_offset
            stamp(batch, 0, header, offset, epoch)
            self.log.append(batch)
            self.advance()

        def is_deposed() -> bool:  # the next leader may put other records at this offset
            return not self.is_leader or self.state.leader_epoch != epoch

        def is_acknowledged() -> bool:
            return self.rules.acknowledges(acks, offset + header.record_count, self.high_watermark)

        if not await self.broker.wait(lambda: is_deposed() or is_acknowledged(), timeout_ms):
            raise KafkaError(ErrorCode.REQUEST_TIMED_OUT)
        if is_deposed():
            raise KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        return offset


class Producer:
    def send(self, value: bytes | None, key: bytes | None = None) -> None:
        """Add a record to a batch. Only the first call waits, to learn the partitions."""
        self.block(lambda: self.leaders)
        with self.host.entered() as now:
            queue = self.queues[index := self.partition_for(key)]
            batch = queue[-1] if queue and not queue[-1].is_closed else Batch()
            batch.append(now // MS, key, value)  # if this raises, no empty batch is queued
            if batch.count == 1:
                batch.index, batch.opened_at = index, now
                queue.append(batch)
                self.emit("batch_opened", index)
            if batch.estimated_size_bytes >= self.batch_size:
                self.close_batch(batch, "full")

    async def linger(self, broker: int) -> None:
        """Wait until a batch for this broker is ready. Each new record may change that time."""

        def first_ready_at() -> int:
            return min(map(self.ready_at, self.next_batches(broker)), default=NEVER)

        while (left_us := first_ready_at() - self.node.now) > 0:
            await self.node.wait_for_change(first_ready_at, left_us / MS)

    def seal(self, batch: Batch) -> bytes:
        """The bytes of a batch that is about to leave. The first time, it gets its numbers."""
        self.close_batch(batch, "linger")
        if not batch.data and self.producer_id >= 0:
            batch.producer_id, batch.producer_epoch = self.producer_id, 0
            batch.base_sequence = self.sequences[batch.index] % 2**31
            self.sequences[batch.index] += batch.count
        batch.data, batch.is_in_flight = batch.data or batch.build(), True
        return batch.data


class Broker:
    async def handle_fetch(self, request: fetch.FetchRequest) -> object:
        """Read again whenever a partition changes, until there is enough, or the time is over."""
        end, asked = self.now + request.max_wait_ms * MS, partitions_of(request)

        def look() -> object:
            partitions = map(self.partitions.__getitem__, asked)
            return [(each.state, each.log.end_offset, each.high_watermark) for each in partitions]

        while True:
            results, size_bytes, max_bytes = {}, 0, request.max_bytes or 1
            for key, entry in asked.items():
                try:
                    room = min(max_bytes - size_bytes, entry.partition_max_bytes or 1)
                    results[key] = self.led(*key).read(entry, request.replica_id, room)
                    size_bytes += len(results[key]["records"])
                except KafkaError as error:
                    results[key] = {"records": b"", "error_code": error.code}
            can_grow = self.now < end and all("high_watermark" in it for it in results.values())
            if self.rules.answers_fetch(size_bytes, request.min_bytes, max_bytes, can_grow):
                return with_partitions(fetch.FetchResponse, results)
            await self.wait_for_change(look, (end - self.now) / MS)


class Consumer:
    async def talk_to(self, broker: int) -> None:
        await self.node.wait(lambda: self.wanted_from(broker))
        wanted = self.wanted_from(broker)
        request = self.request_for(wanted)
        response = await self.node.ask(self.brokers[broker], request, self.request_timeout_ms)
        for (_, index), result in partitions_of(response).items():
            if self.positions.get(index) != wanted[index]:
                continue  # a rebalance, or another broker's response, has come between
            if result.error_code == ErrorCode.OFFSET_OUT_OF_RANGE:
                self.start_at(index, None)
            elif wanted[index] in RESETS:
                self.move(index, checked(result).offset)
            else:  # the first batch may begin before the position
                records = records_in(checked(result).records or b"")
                self.fetched[index] = [each for each in records if each.offset >= wanted[index]]
                if not self.fetched[index]:  # other brokers also send the markers of transactions
                    for _, header in batches(result.records or b""):
                        self.move(index, header.next_offset)

    def poll(self, timeout_ms: float = 0) -> dict[int, list[Record]]:
        """The next records, by partition. Waits up to `timeout_ms` for the first."""
        with self.host.entered():
            self.is_polling = True
        self.block(lambda: any(self.fetched.values()), timeout_ms)
        with self.host.entered():
            self.is_polling, room, polled = False, self.max_poll_records, {}
            for index, records in self.fetched.items():
                if taken := records[:room]:
                    polled[index], self.fetched[index] = taken, records[room:]
                    self.move(index, taken[-1].offset + 1)
                    room -= len(taken)
            return polled


class Group:
    async def begin_generation(self) -> None:
        timeout_ms = max([0, *(it.request.rebalance_timeout_ms for it in self.members.values())])

        def is_complete() -> bool:
            counts = len(self.members), sum(each.has_joined for each in self.members.values())
            # It expects no others, and it is never overdue: `wait` has the time limit.
            return self.broker.rules.completes_join(*counts, False, False)

        await self.broker.wait(is_complete, timeout_ms)
        self.members = {name: each for name, each in self.members.items() if each.has_joined}
        for member in self.members.values():
            member.has_joined, member.heard_at = False, self.broker.now
        self.generation += 1
        self.state = COMPLETING if self.members else "Empty"

    async def sync(self, request: sync_group.SyncGroupRequest) -> object:
        self.hear(request.member_id, request.generation_id)
        if self.state == COMPLETING and request.member_id == next(iter(self.members)):
            self.assignments = {each.member_id: each.assignment for each in request.assignments}
            self.state = "Stable"
        await self.broker.wait(lambda: self.state != COMPLETING)
        self.hear(request.member_id, request.generation_id)
        return sync_group.SyncGroupResponse(assignment=self.assignments.get(request.member_id, b""))

    async def watch(self, name: str) -> None:
        """Expel a member when it has been silent for too long."""
        while it := self.members.get(name):
            times_ms = (self.broker.now - it.heard_at) / MS, it.request.session_timeout_ms
            left_ms = self.broker.rules.expels_in_ms(*times_ms, it.has_joined)
            await (self.broker.sleep(max(left_ms, 1)) if left_ms else self.leave(name))


class Replica:
    def copy(self, data: Any) -> None:
        """Append the leader's batches as they are, or remove what the leader does not have."""
        if (theirs := data.diverging_epoch).end_offset >= 0:
            own = self.log.end_of_epoch(theirs.epoch)
            self.truncate(self.rules.truncation_offset(theirs.epoch, theirs.end_offset, *own))
            return
        for position, header in batches(data.records):
            self.log.append(data.records[position : position + header.size_bytes])
        self.commit(min(data.high_watermark, self.log.end_offset))

    async def follow(self, state: State) -> None:
        broker, log, key = self.broker, self.log, (state.topic, state.index)
        while await broker.wait(lambda: broker.may_serve(state.topic)) and self.state is state:
            asked = {"fetch_offset": log.end_offset, "last_fetched_epoch": log.last_epoch}
            asked |= {"current_leader_epoch": state.leader_epoch, "partition_max_bytes": 1 << 20}
            request = with_partitions(FetchRequest, {key: asked}, replica_id=broker.node_id)
            is_curious = self.high_watermark < log.end_offset  # to learn that this is committed
            request.min_bytes, request.max_wait_ms = 1, 50 if is_curious else 500
            try:
                response = await broker.ask(broker.addresses[state.leader], request)
                if self.state is state:
                    self.copy(checked(partitions_of(response)[key]))
            except KafkaError:
                await broker.sleep(100)

    def on_fetch(self, follower: Follower, offset: int) -> None:
        now, end = self.broker.now, self.log.end_offset
        # A busy log keeps growing. If the follower has what was there at its last fetch, it was
        # caught up at that time.
        if offset >= min(end, follower.end_at_last_fetch):
            follower.caught_up_at = now if offset == end else follower.fetched_at
        follower.end_offset, follower.fetched_at, follower.end_at_last_fetch = offset, now, end
        self.advance()


class Raft:
    def enter(self, role: str, epoch: int, leader: int = NOBODY, vote: int | None = None) -> None:
        """Change the role. A new epoch and a vote are on disk before anybody hears of them."""
        if epoch > self.epoch or vote is not None:
            self.epoch, self.voted_for = epoch, vote
            self.broker.files.replace(VOTE_FILE, json.dumps([epoch, vote]).encode())
        self.heard_at = self.broker.now
        self.broker.emit("quorum_role", role=role, epoch=epoch, leader=leader)
        self.become(replace(self.state, leader=leader, leader_epoch=epoch))

    async def handle_vote(self, request: VoteRequest) -> object:
        """A voter follows the candidate at once. If that one loses, its fetches fail."""
        it = partitions_of(request)[KEY]
        self.learn(it.replica_epoch, NOBODY)
        logs = (it.last_offset_epoch, it.last_offset), (self.log.last_epoch, self.log.end_offset)
        knows_leader = self.state.leader != NOBODY
        if it.replica_epoch < self.epoch or it.replica_id not in self.followers:
            grants = False
        elif it.pre_vote:
            grants = self.rules.grants_pre_vote(*logs, self.hears_leader())
        elif grants := self.rules.grants_vote(it.replica_id, *logs, self.voted_for, knows_leader):
            self.enter("Follower", self.epoch, it.replica_id, vote=it.replica_id)
        leader = self.broker.node_id if self.is_leader else NOBODY
        result = {"vote_granted": grants, "leader_epoch": self.epoch, "leader_id": leader}
        return with_partitions(VoteResponse, {KEY: result})

    async def campaign(self) -> None:
        self.enter("Prospective", self.epoch)
        if await self.ask_for_votes(is_pre_vote=True):
            self.enter("Candidate", self.epoch + 1, vote=self.broker.node_id)
            if await self.ask_for_votes(is_pre_vote=False):
                self.enter("Leader", self.epoch, self.broker.node_id)
                with suppress(KafkaError):  # a record of its own epoch commits all earlier ones
                    await self.store(("leader", self.broker.node_id))


class Failover:
    async def decide(self, alive: dict[int, int], returned: int = NOBODY) -> None:
        """Store who is alive, together with what follows from it for the partitions.

        A broker that has `returned` becomes ready by the first entry. The entries after it repeat
        the states of all its partitions, so that it takes its roles.
        """
        entries: list[Any] = [("brokers", [*alive.items()])] if alive != self.alive else []
        for old in (state for topic in self.broker.topics.values() for state in topic.values()):
            new = self.elect(old, alive)
            if new != old or returned in old.replicas:
                new = replace(new, partition_epoch=old.partition_epoch + 1)
                entries.append(("partition", asdict(new)))
        if entries:
            await self.broker.metadata.store(*entries)

    async def watch(self) -> None:
        """Fence silent brokers. A new controller gives each of them the whole time."""
        broker = self.broker
        limit_us = MS * broker.rules.max_silence_ms(broker.config.broker_session_timeout_ms, False)
        while True:
            await broker.sleep(250)
            if not broker.metadata.is_leader:
                self.heard_at = dict.fromkeys(broker.addresses, broker.now)
            with suppress(KafkaError):
                await wait_until_settled(broker)
                since = broker.now - limit_us
                heard = [name for name in self.alive if self.heard_at.get(name, 0) >= since]
                await self.decide({name: self.alive[name] for name in heard})

    async def send_heartbeats(self) -> None:
        request = BrokerHeartbeatRequest(self.broker.node_id, self.incarnation)
        timeout_ms = self.broker.config.broker_session_timeout_ms
        interval_ms = min(2_000, timeout_ms / 4)
        while True:
            with suppress(KafkaError):
                until = self.broker.now + round((timeout_ms - interval_ms) * MS)
                await ask_controller(self.broker, request, interval_ms)
                self.broker.serves_until = until
                await self.broker.sleep(interval_ms)
            await self.broker.sleep(100)
