"""A second answer to each exercise, written by a model that saw only the notebooks.

They use the names of the files in `tiny/`, so this file is read, and never imported.
"""
# ruff: noqa: C408, E731, F821, RUF015, SIM105


class Log:
    def append(self, batch):
        h = read_header(batch)
        seg = self.segments[-1]
        if seg.size_bytes > 0 and seg.size_bytes + len(batch) > self.config.log_segment_bytes:
            seg = self.open_segment()
            self.emit("roll", base_offset=self.end_offset)
        seg.file.append(batch)
        seg.file.flush()
        self.remember(h)
        self.emit(
            "append",
            base_offset=h.base_offset,
            last_offset=h.last_offset,
            size_bytes=h.size_bytes,
            leader_epoch=h.partition_leader_epoch,
        )

    def recover_segment(self, segment):
        def intact(segment):
            try:
                for position, header in segment.headers(0):
                    check_crc(segment.file.read(position, header.size_bytes), 0, header)
                    yield header
            except CorruptBatch:
                return

        for header in intact(segment):
            self.remember(header)

    def read(self, offset, end_offset, max_bytes):
        if offset >= end_offset or max_bytes <= 0:
            return b""
        segment = [s for s in self.segments if s.base_offset <= offset][-1]
        start, stop = segment.position_of(offset), segment.position_of(end_offset)
        _, first = next(segment.headers(start))
        return segment.file.read(start, max(first.size_bytes, min(max_bytes, stop - start)))


class Segment:
    def position_of(self, offset):
        import bisect

        i = bisect.bisect_right([o for o, _ in self.index], offset)
        start = self.index[max(i - 1, 0)][1]
        return next((p for p, h in self.headers(start) if h.last_offset >= offset), self.size_bytes)


class Tasks:
    def poll(self, now):
        self.now = now
        progress = True
        while progress:
            progress = False
            for task, (done, end) in list(self.waiting.items()):
                if end <= now or done():
                    progress = True
                    try:
                        self.waiting[task] = task.send(None)
                    except StopIteration:
                        del self.waiting[task]
        return min([end for _, end in self.waiting.values()] + [NEVER])


class Partition:
    async def write(self, batch, acks, timeout_ms):
        header = read_header(batch)
        epoch = self.state.leader_epoch
        offset = self.find_duplicate(header)
        if offset is None:
            offset = self.log.end_offset
            stamp(batch, 0, header, offset, epoch)
            self.log.append(batch)
            self.advance()
        lost = lambda: not self.is_leader or self.state.leader_epoch != epoch
        ok = await self.broker.wait(
            lambda: lost() or acks == 1 or self.high_watermark >= offset + header.record_count,
            timeout_ms,
        )
        if lost():
            raise KafkaError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        if not ok:
            raise KafkaError(ErrorCode.REQUEST_TIMED_OUT)
        return offset


class Producer:
    def send(self, value, key=None):
        self.block(lambda: self.leaders)
        with self.host.entered() as now:
            index = self.partition_for(key)
            q = self.queues[index]
            if len(q) == 0 or q[-1].is_closed:
                b = Batch()
                b.index = index
                b.opened_at = now
                q.append(b)
                self.emit("batch_opened", index)
            q[-1].append(now // MS, key, value)
            if q[-1].estimated_size_bytes >= self.batch_size:
                self.close_batch(q[-1], "full")

    async def linger(self, broker):
        def earliest(producer, broker):
            times = [producer.ready_at(b) for b in producer.next_batches(broker)]
            return min(times) if times else NEVER

        while True:
            t = earliest(self, broker)
            if t <= self.node.now:
                return
            await self.node.wait_for_change(
                lambda: earliest(self, broker), (t - self.node.now) / 1000
            )

    def seal(self, batch):
        self.close_batch(batch, "linger")
        batch.is_in_flight = True
        if batch.data:
            return batch.data
        if self.producer_id != -1:
            batch.producer_id, batch.producer_epoch = self.producer_id, 0
            batch.base_sequence = self.sequences[batch.index]
            self.sequences[batch.index] += batch.count
        batch.data = batch.build()
        return batch.data


class Broker:
    async def handle_fetch(self, request):
        deadline = self.now + request.max_wait_ms * MS
        entries = partitions_of(request)

        def look():
            return [
                (p.state, p.log.end_offset, p.high_watermark)
                for p in (self.partitions[k] for k in entries)
            ]

        while True:
            results, total, failed = {}, 0, False
            for key, entry in entries.items():
                try:
                    results[key] = self.led(*key).read(
                        entry,
                        request.replica_id,
                        min(entry.partition_max_bytes, request.max_bytes - total),
                    )
                    total += len(results[key]["records"])
                except KafkaError as e:
                    results[key] = {"records": b"", "error_code": e.code}
                    failed = True
            if failed or total >= request.min_bytes or self.now >= deadline:
                return with_partitions(fetch.FetchResponse, results)
            await self.wait_for_change(look, (deadline - self.now) / MS)


class Consumer:
    async def talk_to(self, broker):
        await self.node.wait(lambda: self.wanted_from(broker))
        wanted = self.wanted_from(broker)
        response = await self.node.ask(self.brokers[broker], self.request_for(wanted))
        for (_, index), result in partitions_of(response).items():
            at = wanted[index]
            if self.positions.get(index) != at:
                continue
            if result.error_code == ErrorCode.OFFSET_OUT_OF_RANGE:
                self.start_at(index, None)
                continue
            checked(result)
            if at in RESETS:
                self.move(index, result.offset)
            else:
                self.fetched[index] = [r for r in records_in(result.records) if r.offset >= at]

    def poll(self, timeout_ms=0):
        with self.host.entered():
            self.is_polling = True
        self.block(lambda: any(self.fetched.values()), timeout_ms)
        out, n = {}, 0
        with self.host.entered():
            self.is_polling = False
            for index, records in self.fetched.items():
                while records and n < self.max_poll_records:
                    out.setdefault(index, []).append(records.pop(0))
                    n += 1
            for index, records in out.items():
                self.move(index, records[-1].offset + 1)
        return out


class Group:
    async def begin_generation(self):
        timeout = max([m.request.rebalance_timeout_ms for m in self.members.values()] or [0])
        await self.broker.wait(lambda: all(m.has_joined for m in self.members.values()), timeout)
        for name, m in list(self.members.items()):
            if m.has_joined:
                m.has_joined = False
                m.heard_at = self.broker.now
            else:
                del self.members[name]
        self.generation += 1
        self.state = COMPLETING if self.members else "Empty"

    async def sync(self, request):
        STABLE = "Stable"

        me = request.member_id
        self.hear(me, request.generation_id)
        if self.state == COMPLETING and list(self.members)[0] == me:
            self.assignments = {a.member_id: a.assignment for a in request.assignments}
            self.state = STABLE
        await self.broker.wait(lambda: self.state != COMPLETING)
        self.hear(me, request.generation_id)
        return sync_group.SyncGroupResponse(assignment=self.assignments.get(me, b""))

    async def watch(self, name):
        while name in self.members:
            m = self.members[name]
            timeout = m.request.session_timeout_ms
            if m.has_joined:
                await self.broker.sleep(timeout)
                continue
            left = m.heard_at + timeout * MS - self.broker.now
            if left <= 0:
                await self.leave(name)
                return
            await self.broker.sleep(left / MS)


class Replica:
    def copy(self, data):
        theirs = data.diverging_epoch
        if theirs.end_offset >= 0:
            epoch, end = self.log.end_of_epoch(theirs.epoch)
            self.truncate(min(end, theirs.end_offset) if epoch == theirs.epoch else end)
        else:
            for position, header in batches(data.records):
                self.log.append(data.records[position : position + header.size_bytes])
            self.commit(min(data.high_watermark, self.log.end_offset))

    async def follow(self, state):
        def fetch_request(replica, state):
            entry = dict(
                fetch_offset=replica.log.end_offset,
                last_fetched_epoch=replica.log.last_epoch,
                current_leader_epoch=state.leader_epoch,
                partition_max_bytes=1_000_000,
            )
            wait = 50 if replica.high_watermark < replica.log.end_offset else 500
            return with_partitions(
                FetchRequest,
                {(state.topic, state.index): entry},
                replica_id=replica.broker.node_id,
                min_bytes=1,
                max_wait_ms=wait,
            )

        RETRY_MS = 100

        while self.state is state:
            await self.broker.wait(lambda: self.broker.may_serve(state.topic))
            try:
                response = await self.broker.ask(
                    self.broker.addresses[state.leader], fetch_request(self, state)
                )
                if self.state is state:
                    self.copy(checked(partitions_of(response)[state.topic, state.index]))
            except KafkaError:
                await self.broker.sleep(RETRY_MS)

    def on_fetch(self, follower, offset):
        now, end = self.broker.now, self.log.end_offset
        if offset == end:
            follower.caught_up_at = now
        elif offset >= follower.end_at_last_fetch:
            follower.caught_up_at = follower.fetched_at
        follower.fetched_at, follower.end_offset, follower.end_at_last_fetch = now, offset, end
        self.advance()


class Raft:
    def enter(self, role, epoch, leader=-1, vote=None):
        if epoch > self.epoch or vote is not None:
            self.epoch, self.voted_for = epoch, vote
            self.broker.files.replace(VOTE_FILE, bytes(json.dumps([epoch, vote]), "utf-8"))
        self.heard_at = self.broker.now
        self.broker.emit("quorum_role", role=role, epoch=epoch, leader=leader)
        self.become(replace(self.state, leader=leader, leader_epoch=epoch))

    async def handle_vote(self, request):
        it = partitions_of(request)[KEY]
        self.learn(it.replica_epoch, NOBODY)
        fresh = (it.last_offset_epoch, it.last_offset) >= (self.log.last_epoch, self.log.end_offset)
        if it.replica_epoch < self.epoch or it.replica_id not in self.followers:
            grant = False
        elif it.pre_vote:
            grant = fresh and not self.hears_leader()
        elif self.voted_for is not None:
            grant = self.voted_for == it.replica_id
        else:
            grant = fresh and self.state.leader == NOBODY
        if grant and not it.pre_vote:
            self.enter("Follower", self.epoch, it.replica_id, it.replica_id)
        return with_partitions(
            VoteResponse,
            {
                KEY: {
                    "vote_granted": grant,
                    "leader_epoch": self.epoch,
                    "leader_id": self.broker.node_id if self.is_leader else NOBODY,
                }
            },
        )

    async def campaign(self):
        me = self.broker.node_id
        self.enter("Prospective", self.epoch)
        if not await self.ask_for_votes(is_pre_vote=True):
            return
        self.enter("Candidate", self.epoch + 1, vote=me)
        if not await self.ask_for_votes(is_pre_vote=False):
            return
        self.enter("Leader", self.epoch, leader=me)
        try:
            await self.store(("leader", me))
        except KafkaError:
            pass


class Failover:
    async def decide(self, alive, returned=-1):
        import dataclasses as dc

        entries = [("brokers", list(alive.items()))] if alive != self.alive else []
        for partitions in self.broker.topics.values():
            for old in partitions.values():
                new = self.elect(old, alive)
                if new != old or returned in new.replicas:
                    entries.append(
                        (
                            "partition",
                            dc.asdict(dc.replace(new, partition_epoch=old.partition_epoch + 1)),
                        )
                    )
        if entries:
            await self.broker.metadata.store(*entries)

    async def watch(self):
        b = self.broker
        while True:
            await b.sleep(250)
            if not b.metadata.is_leader:
                for i in b.addresses:
                    self.heard_at[i] = b.now
            with suppress(KafkaError):
                await wait_until_settled(b)
                limit = b.config.broker_session_timeout_ms * MS
                await self.decide(
                    {i: inc for i, inc in self.alive.items() if b.now - self.heard_at[i] <= limit}
                )

    async def send_heartbeats(self):
        timeout = self.broker.config.broker_session_timeout_ms
        interval = min(timeout / 4, 2000)
        while True:
            sent = self.broker.now
            try:
                await ask_controller(
                    self.broker,
                    BrokerHeartbeatRequest(self.broker.node_id, self.incarnation),
                    interval,
                )
            except KafkaError:
                await self.broker.sleep(100)
            else:
                self.broker.serves_until = sent + (timeout - interval) * MS
                await self.broker.sleep(interval)
