"""DescribeUserScramCredentials: list users with their mechanisms, but never their keys.

Version: 0. KIPs: KIP-554.
"""

from __future__ import annotations

from collections import Counter

from minikafka.engine.metadata.image import MetadataImage
from minikafka.node import Request
from minikafka.wire.errors import ErrorCode
from minikafka.wire.messages.describe_user_scram_credentials import (
    CredentialInfo,
    DescribeUserScramCredentialsRequest,
    DescribeUserScramCredentialsResponse,
    DescribeUserScramCredentialsResult,
)
from minikafka.wire.messages.metadata_records import UserScramCredentialRecord


def handle(
    image: MetadataImage, now: int, request: Request
) -> DescribeUserScramCredentialsResponse:
    body: DescribeUserScramCredentialsRequest = request.body
    known: dict[str, list[CredentialInfo]] = {}
    for each in image.security.values():
        if type(each) is UserScramCredentialRecord:
            known.setdefault(each.name, []).append(CredentialInfo(each.mechanism, each.iterations))
    results = []
    for user, count in Counter([each.name for each in body.users or ()] or [*known]).items():
        result = DescribeUserScramCredentialsResult(user, error_message=None)
        if count > 1:
            result.error_code = ErrorCode.DUPLICATE_RESOURCE
            result.error_message = "the request names this user twice"
        elif user not in known:
            result.error_code = ErrorCode.RESOURCE_NOT_FOUND
            result.error_message = "this user has no SCRAM credential"
        else:
            result.credential_infos = known[user]
        results.append(result)
    return DescribeUserScramCredentialsResponse(error_message=None, results=results)
