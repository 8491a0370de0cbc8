"""The Python client of RaRegistry, for service discovery and distributed locks.

The client connects to the HTTP ports of the nodes:

    cluster = raregistry.Client()  # RAREGISTRY_HTTP, else http://127.0.0.1:7280
    with cluster.unique("services").hold("orders", "10.0.0.5:8080"):
        serve()

The manual is docs/python.md.
"""

from raregistry._answers import (
    AlreadyRegistered,
    Change,
    Conflict,
    Denied,
    Error,
    Invalid,
    LockTimeout,
    Lost,
    Member,
    NoSpace,
    NotFound,
    OutcomeUnknown,
    Record,
    Refused,
    Registration,
    Unavailable,
    Value,
)
from raregistry._client import Client, Held, Locked, Registry, Subscription

__version__ = "2.0.0"  # a test compares it with tools/package/version.bzl

__all__ = [
    "AlreadyRegistered",
    "Change",
    "Client",
    "Conflict",
    "Denied",
    "Error",
    "Held",
    "Invalid",
    "LockTimeout",
    "Locked",
    "Lost",
    "Member",
    "NoSpace",
    "NotFound",
    "OutcomeUnknown",
    "Record",
    "Refused",
    "Registration",
    "Registry",
    "Subscription",
    "Unavailable",
    "Value",
]
