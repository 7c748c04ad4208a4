MISTAKES = {
    "Group.begin_generation": [
        (
            "is_complete():\n        return all(each.has_joined for each in self.members.values())",
            "is_complete(old=(*self.members,)):\n"
            "        return all(it in self.members and self.members[it].has_joined for it in old)",
            "still waits for it",
        ),
        ("member.has_joined = False", "pass", "A's `has_joined` was still true"),
        ("await self.broker.wait", "", "before A has joined again.\n"),
        ("COMPLETING if", "STABLE if", "the state must be `COMPLETING`"),
        (", default=0", "", "raises ValueError"),
        ("max(timeouts", "min(timeouts", "the group waits for B only for 2002"),
        ("member.heard_at = self.broker.now", "pass", "C has sent JoinGroup, but is expelled"),
        (" if each.has_joined}", "}", "B is still a member: it gets ILLEGAL_GENERATION."),
    ],
    "Group.sync": [
        ("name == self.leader", "request.assignments", "the plan is empty, and"),
        ("lambda: self", "lambda: name in self.assignments or self", 'instead of the share "all"'),
        (" and name == self.leader", "", "B gets success before the leader has sent its plan."),
        ("await self.broker", "self.broker", "Without `await`"),
        ('.get(name, b"")', "[name]", "raises KeyError"),
        ("self.hear(name, request.generation_id)  #", "#", "instead of REBALANCE_IN_PROGRESS"),
    ],
    "Group.watch": [
        ("max(left_ms, 1)", "150", "nobody reads its partitions"),
        ("max(left_ms, 1)", "200", "nobody reads its partitions"),
        ("max(left_ms, 1)", "left_ms + 150", "nobody reads its partitions"),
        (
            "silence_ms = 0",
            "if member.has_joined and self.broker.now - member.heard_at > 500 * MS: return\n"
            "        silence_ms = 0",
            "after its wait",
        ),
        (
            "member.request.session_timeout_ms",
            "min(member.request.session_timeout_ms, 1_000)",
            "is in a new object",
        ),
        ("while name", "if name", "B has been silent for 2.2 s, so"),
        ("member.has_joined", "False", "B has sent JoinGroup, but is expelled"),
        (
            "while name in self.members:\n        member = self.members[name]",
            "member = self.members[name]\n    while name in self.members:",
            "A's latest JoinGroup",
        ),
        (" / MS", "", "in microseconds"),
    ],
    "Coordinator.commit_offset": [
        ("state == EMPTY", "state in (EMPTY, COMPLETING)", "soon be overwritten, gets success"),
        ("state == EMPTY", "state != STABLE", "would soon be overwritten, gets success"),
        (
            "if group.state == COMPLETING:",
            "group.hear(request.member_id, generation)\n        if group.state == COMPLETING:",
            "finished its last records gets REBALANCE_IN_PROGRESS",
        ),
        ("generation < 0 and ", "", "a former member of an empty group gets success"),
        (" and group.state == EMPTY", "", "would soon be overwritten, gets success"),
        ("generation != group.generation", "False", "the generation before gets success"),
        (
            "await self.store_offset(request.group_id, topic, index, asked)",
            "try: await self.store_offset(request.group_id, topic, index, asked)\n"
            "    except KafkaError: pass",
            "is not safe gets success",
        ),
        ("await self", "asked.committed_offset += 1; await self", "is not stored"),
    ],
}

STEPS_BACK = {
    "Group.watch": [{"member.has_joined": "False"}, {"max(left_ms, 1)": "700"}],
    "Group.begin_generation": [
        {
            ", max(timeouts, default=0)": "",
            " if each.has_joined}": "}",
            "member.heard_at = self.broker.now": "pass",
        },
        {" if self.members else EMPTY": ""},
        {"member.has_joined = False": "pass"},
    ],
    "Group.sync": [
        {"self.hear(": "(", "!= COMPLETING": "== STABLE"},
        {"self.state == COMPLETING and ": "", "self.assignments =": "self.assignments |="},
        {"await self.broker.wait(": "("},
    ],
    "Coordinator.commit_offset": [
        {"not is_allowed_tool": "True"},
        {"if True": "if False"},
    ],
}

ANSWERS = {
    "Group.watch": [
        """
async def watch(self, name):
    while member := self.members.get(name):
        ends_at = member.heard_at + member.request.session_timeout_ms * MS
        if self.broker.now > ends_at and not member.has_joined:
            await self.leave(name)
        await self.broker.sleep(100)
"""
    ],
    "Coordinator.commit_offset": [
        """
async def commit_offset(self, request, topic, index, asked):
    group, generation = self.group(request.group_id), request.generation_id_or_member_epoch
    if group.members or generation != -1:
        try:
            group.hear(request.member_id, generation)
        except KafkaError as error:
            if error.code != ErrorCode.REBALANCE_IN_PROGRESS:
                raise
        if group.state == COMPLETING:
            raise KafkaError(ErrorCode.REBALANCE_IN_PROGRESS)
    value = request.group_id, topic, index, asked.committed_offset, asked.committed_metadata
    try:
        await self.broker.led(OFFSETS, 0).store(("offset", value))
    except KafkaError:
        raise KafkaError(ErrorCode.NOT_COORDINATOR)
"""
    ],
}
