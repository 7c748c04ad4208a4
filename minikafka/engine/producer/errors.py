"""The error of a transactional producer, which says what the program can do next."""

from __future__ import annotations

from typing import Any, Literal

from minikafka.wire.errors import ErrorCode, KafkaError

ADVICE = {
    "retry": "The call may still succeed: call the same method again.",
    "abort": "Call abort_transaction, and then repeat the transaction.",
    "give up": "This producer cannot continue: close it.",
}


class TransactionError(KafkaError):
    """A transactional call has failed. `action` is "retry", "abort" or "give up".

    - "retry": the call has timed out, but continues. Call the same method again.
    - "abort": the transaction cannot be committed. Abort it, and then begin a new one.
    - "give up": for example, a newer instance has the same `transactional.id`. Close the producer.
      If a commit fails in this way, it may or may not have taken effect.
    """

    def __init__(
        self, code: ErrorCode | int, why: str | None, action: Literal["retry", "abort", "give up"]
    ) -> None:
        self.reason = why or ErrorCode.of(code).description
        self.action = action
        super().__init__(code, f"{self.reason.rstrip('.')}. {ADVICE[action]}")

    @property
    def retriable(self) -> bool:
        """Whether the action is "retry"."""
        return self.action == "retry"

    def __reduce__(self) -> Any:
        return type(self), (int(self.code), self.reason, self.action)
