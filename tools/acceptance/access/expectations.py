"""The permission that each HTTP route and each binary operation needs.

The source of these tables is the manual (docs/accounts.md and
docs/reference/http-api.md), not the code. Each case runs on new objects, which the
test puts in place of these words:

  $R        a registry. The permitted account holds a/k in $SESSION, a/h in the session
            named $NAME, and a/p in process 1 of that. It has the metadata entry m.
  $NUMBER   the number of the session named $NAME
  $TOKEN    the fencing token of a/h, which has a record; $OWN_TOKEN is that of a/k
  $EMPTY    a registry without names
  $ACTORS   an actor type without hosts; $MESSAGE is the ID of a message for its a/k
  $NEW      a name that no registry and no account has
  $OTHER    another account, with the session $FOREIGN
  $FOLLOWER a node that does not lead
  $ADDRESS  an address for a new member
"""

from typing import Any, NamedTuple


class Need(NamedTuple):
    enough: str
    too_few: tuple[str, ...]
    own_session: bool = False  # the others fail only in the permitted one's session


PUBLIC, NOBODY = Need("none", ()), Need("", ("cluster",))
ANY = Need("read:elsewhere:x", ("none",))
OWNER = Need("read:elsewhere:x", ("admin:*",), own_session=True)
READ_KEY = Need("read:$R:a/", ("admin:$R:b/,admin:elsewhere", "read:$R:a/k/"))
READ_PART = Need("read:$R:b/", ("admin:elsewhere",))
READ_ALL = Need("read:$R", ("admin:$R:a/,admin:elsewhere",))
CALL = Need("call:counters:visits", ("read:*", "admin:counters:x,admin:elsewhere"))
WRITE_KEY = Need("write:$R:a/", ("call:*", "admin:$R:b/,admin:elsewhere"))
WRITE_ALL = Need("write:$R", ("call:*", "admin:$R:a/,admin:elsewhere"))
CREATE = Need("write:$NEW:a/", ("call:*", "admin:elsewhere"))
ADMIN_KEY = Need("admin:$R:a/", ("write:*", "admin:$R:b/,admin:elsewhere"))
ADMIN_ALL = Need("admin:$R", ("write:*", "admin:$R:m,admin:elsewhere"))
DROP = Need("admin:$EMPTY", ("write:*", "admin:$EMPTY:a/,admin:elsewhere"))
CLUSTER = Need("cluster", ("admin:*",))
SEND = Need("call:$ACTORS:a/", ("read:*", "admin:$ACTORS:b/,admin:elsewhere"))
SUBSCRIBE = Need("call:$ACTORS:a/,call:$ACTORS.hosts", SEND.too_few)
SAVE_AND_SEND = Need(
    "write:$R:a/,call:$ACTORS:a/", ("call:*", "admin:$R:b/,admin:$ACTORS")
)
RESOLVE = Need("admin:$ACTORS", ("write:*", "admin:$ACTORS:a/,admin:elsewhere"))

_NAME, _KEY = "/v1/names/{registry_name}", "/{key_path}"
_CHANGES, _METADATA = "/v1/changes/{registry_name}", "/v1/metadata/{registry_name}"
_RECORDS = "/v1/records/{registry_name}"
_RECORD_WRITES = {
    "records/$R/a/h?session=$NAME&token=$TOKEN": WRITE_KEY,
    "records/$R/a/new": ADMIN_KEY,
    "records/$R/a/h?force": ADMIN_KEY,
}

# By route: the targets to try. Below /v1, unless they begin with a slash.
ROUTES: dict[str, dict[str, Need]] = {
    "GET /v1/registries": {"registries": ANY, "registries?max_age=60s": ANY},
    "PUT /v1/registries/{registry_name}": {"registries/$NEW?kind=unique": CREATE},
    "DELETE /v1/registries/{registry_name}": {"registries/$EMPTY": DROP},
    f"GET {_NAME}": {
        "names/$R": READ_ALL,
        "names/$R?count": READ_ALL,
        "names/$R?prefix=a/": READ_KEY,
        "names/$R?prefix=a/&count": READ_KEY,
    },
    f"GET {_NAME}{_KEY}": {
        "names/$R/a/k": READ_KEY,
        "names/$R/a/k?count": READ_KEY,
        "names/$R/a/k?wait=30s": READ_KEY,
        "names/$R/a/k?at_least=1": READ_KEY,
    },
    f"PUT {_NAME}{_KEY}": {
        "names/$R/a/new?session=$NAME": WRITE_KEY,
        "names/$R/a/new?session=$NAME&process=1&wait=30s": WRITE_KEY,
        "names/$R/a/new?hold": WRITE_KEY,
        "names/$NEW/a/new?session=$NEW-session&ttl=5m&create=unique": CREATE,
    },
    f"POST {_NAME}{_KEY}": {
        "names/$R/a/h?add=1": WRITE_KEY,
        "names/$R/a/h?session=$NAME&sequence=1": WRITE_KEY,
        "names/$R/a/new?add=1&create": WRITE_KEY,
    },
    f"DELETE {_NAME}{_KEY}": {
        "names/$R/a/h?session=$NAME": WRITE_KEY,
        "names/$R/a/h?force": ADMIN_KEY,
    },
    "GET /v1/queue/{registry_name}/{key_path}": {"queue/$R/a/k": READ_KEY},
    "GET /v1/keys/{registry_name}": {
        "keys/$R": READ_ALL,
        "keys/$R?prefix=a/": READ_KEY,
        "keys/$R?process=$FOREIGN:0": READ_ALL,
    },
    f"GET {_CHANGES}": {
        "changes/$R?after=1": READ_ALL,
        "changes/$R?output=stream": READ_ALL,
        "changes/$R?after=1&prefix=a/": READ_KEY,
    },
    f"GET {_CHANGES}{_KEY}": {"changes/$R/a/k?after=1": READ_KEY},
    "GET /v1/history/{registry_name}": {
        "history/$R": READ_ALL,
        "history/$R?prefix=a/": READ_KEY,
    },
    "GET /v1/history/{registry_name}/{key_path}": {"history/$R/a/k": READ_KEY},
    f"GET {_METADATA}": {"metadata/$R": READ_PART},
    f"GET {_METADATA}{_KEY}": {"metadata/$R/m": READ_PART},
    f"PUT {_METADATA}{_KEY}": {"metadata/$R/m": ADMIN_ALL},
    f"DELETE {_METADATA}{_KEY}": {"metadata/$R/m": ADMIN_ALL},
    f"GET {_RECORDS}": {
        "records/$R?keys_only": WRITE_ALL,
        "records/$R?prefix=a/": WRITE_KEY,
    },
    f"GET {_RECORDS}{_KEY}": {"records/$R/a/h": WRITE_KEY},
    f"PUT {_RECORDS}{_KEY}": _RECORD_WRITES,
    f"DELETE {_RECORDS}{_KEY}": _RECORD_WRITES,
    "GET /v1/sessions": {"sessions": CLUSTER},
    "PUT /v1/sessions/{session_name}": {
        "sessions/$NEW-session?ttl=5m": ANY,
        "sessions/$NAME": OWNER,
    },
    "DELETE /v1/sessions/{session_name}": {
        "sessions/$NAME": OWNER,
        "sessions/$NAME?process=1": OWNER,
        "sessions/$FOREIGN": CLUSTER,
    },
    "GET /v1/calls/{registry_name}/{key_path}": {
        "calls/$ACTORS/a/k?method=m&output=stream": SUBSCRIBE
    },
    "POST /v1/calls/{registry_name}/{key_path}": {"calls/counters/visits": CALL},
    "GET /v1/messages/{registry_name}": {"messages/$R?failing": WRITE_ALL},
    "GET /v1/messages/{registry_name}/{key_path}": {"messages/$R/a/k": WRITE_KEY},
    "POST /v1/messages/{registry_name}/{key_path}": {
        "messages/$ACTORS/a/k?method=m": SEND,
        "messages/$ACTORS/a/k?method=m&session=$NAME&session_number=$NUMBER"
        "&sequence=1&first": SEND,
    },
    "DELETE /v1/messages/{registry_name}/{key_path}": {
        "messages/$ACTORS/a/k?id=$MESSAGE": RESOLVE
    },
    "GET /v1/members": {"members": CLUSTER},
    "PUT /v1/members/{node}": {
        "members/8?peer=$ADDRESS&client=$ADDRESS&learner": CLUSTER
    },
    "DELETE /v1/members/{node}": {"members/8": CLUSTER},
    "POST /v1/transfer": {"transfer?to=$FOLLOWER": CLUSTER},
    "GET /v1/accounts": {"accounts": CLUSTER},
    "PUT /v1/accounts/{account}": {
        "accounts/$NEW?allow=read:x": CLUSTER,
        "accounts/$OTHER?allow=read:x": CLUSTER,
    },
    "POST /v1/accounts/{account}": {"accounts/$OTHER": CLUSTER},
    "DELETE /v1/accounts/{account}": {"accounts/$OTHER": CLUSTER},
    "GET /v1/status": {"status": ANY},
    "GET /v1/cluster": {"cluster": ANY},
    "GET /v1/top": {"top": ANY},
    "GET /ui": {"/ui": PUBLIC},
    "GET /v1/openapi.json": {"openapi.json": PUBLIC},
    "GET /livez": {"/livez": PUBLIC},
    "GET /readyz": {"/readyz": PUBLIC},
    "GET /metrics": {"/metrics": PUBLIC},
    "GET /errors/{error}": {"/errors/not_found": PUBLIC},
}

_Cases = list[tuple[Any, Need]]
_REGISTRY = {"registry": "$R"}
_HELD, _RANGE = _REGISTRY | {"key": "a/k"}, {"from": "a/", "to": "a0"}
_PART = _REGISTRY | {"range": _RANGE}
_SAVE = _HELD | {"token": "$OWN_TOKEN", "value": "v"}
_SAVE_FREE = _REGISTRY | {"key": "a/new", "value": "v"}
_SEND = {"registry": "$ACTORS", "key": "a/k", "method": "m"}
_RESOLVE = {"registry": "$ACTORS", "messages": {"key": "a/k", "id": "$MESSAGE"}}
_IMPORT = {
    "registry": "$ACTORS",
    "progress": "$NEW",
    "messages": {"key": "a/k", "method": "m"},
}
_GRANTS = {"grants": [{"right": 1, "registry": "x"}]}
_MEMBER = {"slot": 9, "incarnation": 1}
_ADDRESSES = {"peer_address": "$ADDRESS", "client_address": "$ADDRESS"}


def _name_operations(prefix: str, key: str, process: int = 0) -> dict[str, _Cases]:
    """A session sends these itself, or a node sends them for a named session."""
    held = _REGISTRY | {"key": key, "process": process}
    free = held | {"key": "a/new", "value": {"text": "v"}}
    update = f"{prefix}.update_value"
    return {
        f"{prefix}.register": [(free, WRITE_KEY)],
        f"{prefix}.claim": [(free, WRITE_KEY)],
        f"{prefix}.unregister": [
            (held, WRITE_KEY),
            (held | {"any_owner": True}, ADMIN_KEY),
        ],
        f"{update}.set.text": [(held | {"set": {"text": "v"}}, WRITE_KEY)],
        f"{update}.set.integer": [(held | {"set": {"integer": 8}}, WRITE_KEY)],
        f"{update}.add": [(held | {"add": 2, "any_owner": True}, WRITE_KEY)],
        f"{prefix}.end_session": [({}, OWNER)],
    }


# By operation: the contents to try. The test adds the enclosing messages.
OPERATIONS: dict[str, _Cases] = {
    **_name_operations("command", "a/k"),
    **_name_operations("command.act_for", "a/h"),
    **_name_operations("command.guarded_act_for.act", "a/p", process=1),
    "command.act_for.stay_open": [(True, OWNER)],
    # No guard applies to these two, so they are invalid in this form.
    "command.guarded_act_for.act.stay_open": [(True, NOBODY)],
    "command.guarded_act_for.act.end_session": [({}, NOBODY)],
    "command.guarded_act_for.end_process": [({"process": 1}, OWNER)],
    "command.guarded_act_for.save_record": [
        (_SAVE | {"key": "a/h", "token": "$TOKEN"}, WRITE_KEY),
        (_SAVE_FREE, ADMIN_KEY),
    ],
    "command.force_release": [(_REGISTRY | {"key": "a/k"}, ADMIN_KEY)],
    "command.save_record": [
        (_SAVE, WRITE_KEY),
        (_SAVE | {"calls": {"session": "$FOREIGN", "sequence": 1}}, WRITE_ALL),
        (_SAVE_FREE, ADMIN_KEY),
    ],
    "command.extended_save": [
        ({"save": _SAVE, "finish": True}, WRITE_KEY),
        ({"save": _SAVE, "outgoing": _SEND}, SAVE_AND_SEND),
    ],
    "command.timer_save": [({"save": _SAVE, "outgoing": {"kind": 4}}, WRITE_KEY)],
    "command.send": [(_SEND, SEND)],
    "command.guarded_act_for.send": [(_SEND, SEND)],
    "command.take": [(_REGISTRY | {"actors": {"key": "a/k"}}, WRITE_ALL)],
    "command.resolve": [(_RESOLVE, RESOLVE), (_RESOLVE | {"discard": True}, RESOLVE)],
    "command.reschedule": [(_RESOLVE, RESOLVE)],
    "command.import_messages": [(_IMPORT, RESOLVE)],
    "command.open_session": [({"nonce": "$NEW-session", "ttl_us": 10**8}, ANY)],
    "command.end_session": [({}, OWNER), ({"target": "$FOREIGN"}, CLUSTER)],
    "command.end_process": [({"process": 0}, OWNER)],
    "command.set_host": [({"address": "$ADDRESS"}, OWNER)],
    "command.create_registry": [({"registry": "$NEW", "kind": 1}, CREATE)],
    "command.drop_registry": [({"registry": "$EMPTY"}, DROP)],
    "command.set_metadata": [(_REGISTRY | {"key": "m"}, ADMIN_ALL)],
    "command.change_account.create": [(_GRANTS | {"certificates": "x"}, CLUSTER)],
    "command.change_account.allow": [(_GRANTS, CLUSTER)],
    "command.change_account.renew_secret": [(b"r" * 32, CLUSTER)],
    "command.change_account.remove": [(True, CLUSTER)],
    "command.expire_sessions": [({"sessions": "$FOREIGN"}, NOBODY)],
    "command.close_sessions": [({"sessions": "$FOREIGN"}, NOBODY)],
    "command.mark_sessions": [({"eighths": 7, "sessions": "$FOREIGN"}, NOBODY)],
    "command.forget_replies": [({"sessions": "$FOREIGN", "below": 1}, NOBODY)],
    "command.take_admin_secret": [(b"t" * 32, NOBODY)],
    "read.lookup": [(_HELD, READ_KEY)],
    "read.count": [(_HELD, READ_KEY), (_REGISTRY, READ_ALL)],
    "read.keys": [(_REGISTRY | {"process": {"session": "$FOREIGN"}}, READ_ALL)],
    "read.list_registries": [({}, ANY)],
    "read.list": [(_PART, READ_KEY), (_REGISTRY, READ_ALL)],
    "read.list_records": [(_PART, WRITE_KEY), (_REGISTRY, WRITE_ALL)],
    "read.list_messages": [(_PART, WRITE_KEY), (_REGISTRY, WRITE_ALL)],
    "read.due": [(_REGISTRY | {"session": "$SESSION"}, WRITE_ALL)],
    "read.count_range": [(_PART, READ_KEY), (_REGISTRY, READ_ALL)],
    "read.count_held": [(_REGISTRY | {"session": "$FOREIGN"}, READ_ALL)],
    "read.changes": [
        (_PART | {"after": 1}, READ_KEY),
        (_REGISTRY | {"after": 1}, READ_ALL),
    ],
    "read.queue": [(_HELD, READ_KEY)],
    "read.metadata": [(_REGISTRY, READ_PART)],
    "read.sessions": [({}, CLUSTER)],
    "read.backup": [({}, CLUSTER)],
    "read.list_accounts": [("", CLUSTER)],
    "keep_alive": [({"session": "$SESSION"}, OWNER)],
    "status": [({}, ANY), ({"save_recording": True}, CLUSTER)],
    "transfer": [({"to": {"slot": "$FOLLOWER", "incarnation": 1}}, CLUSTER)],
    "change_members": [
        ({"changes": {"node": _MEMBER | _ADDRESSES, "to": 1}}, CLUSTER),
        ({"changes": {"node": _MEMBER, "to": 0}}, CLUSTER),
    ],
}
