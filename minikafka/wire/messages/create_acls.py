"""CreateAcls (30): add access control lists (KIP-140).

Versions 1-3. v1 adds patterns (KIP-290), v2 is flexible, v3 adds users as resources (KIP-373).
"""

from __future__ import annotations

from typing import ClassVar

from minikafka.wire.schema import Message, Struct
from minikafka.wire.types import array, int8, int16, int32, string


class AclCreation(Struct):
    resource_type: int = int8()
    resource_name: str = string()
    resource_pattern_type: int = int8(default=3)
    principal: str = string()
    host: str = string()
    operation: int = int8()
    permission_type: int = int8()


class CreateAclsRequest(Message, api_key=30, versions="1-3", flexible="2+"):
    creations: list[AclCreation] = array(AclCreation)

    RESPONSE: ClassVar[type[CreateAclsResponse]]


class AclCreationResult(Struct):
    error_code: int = int16()
    error_message: str | None = string(nullable="0+")


class CreateAclsResponse(Message, answers=CreateAclsRequest):
    throttle_time_ms: int = int32()
    results: list[AclCreationResult] = array(AclCreationResult)
