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
    """Raised when a transactional call fails. The `action` attribute tells you how to recover.

    - `"retry"`: the call timed out, but is still in progress. Call the same method again.
    - `"abort"`: the transaction cannot be committed. Abort it and begin a new one.
    - `"give up"`: the producer cannot continue, for example because a newer producer with the same
      `transactional.id` fenced it. Close the producer. If the failed call was a commit, it may or
      may not have taken effect.
    """

    def __init__(
        self, code: ErrorCode | int, why: str | None, action: Literal["retry", "abort", "give up"]
    ) -> None:
        self.reason = why or ErrorCode.of(code).description
        self.action = action
        super().__init__(code, f"{self.reason.rstrip('.')}. {ADVICE[action]}")

    @property
    def retriable(self) -> bool:
        """True if `action` is `"retry"`, which means that you can call the same method again."""
        return self.action == "retry"

    def __reduce__(self) -> Any:
        return type(self), (int(self.code), self.reason, self.action)
