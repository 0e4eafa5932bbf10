#!/usr/bin/env python3
"""A client that pushes its configuration (KIP-1324) and stays connected until its input ends.

usage: push_config.py HOST:PORT CLIENT-ID KEY=VALUE …   (KEY*=VALUE marks a default value)
"""
import socket
import struct
import sys

API_VERSIONS, PUSH_CONFIG, STRING = 18, 95, 2
# The last tagged field of a brokerlab broker's ApiVersions response: the tag 25196 as a varint, a length and the value.
MARKER = b"\xec\xc4\x01\x09brokerlab"


def compact(text):
    """Encode a compact string: its length plus one as a varint, then its bytes."""
    data, size, out = text.encode(), len(text.encode()) + 1, b""
    while size > 127:
        out, size = out + bytes([size & 127 | 128]), size >> 7
    return out + bytes([size]) + data


def request(conn: socket.socket, key: int, version: int, client_id: str, body: bytes) -> bytes:
    """Send a request, and return its response without the size and the correlation ID."""
    header = struct.pack(">hhih", key, version, 1, len(client_id)) + client_id.encode() + b"\0"
    frame = header + body + b"\0"
    conn.sendall(struct.pack(">i", len(frame)) + frame)
    with conn.makefile("rb") as stream:
        size = int.from_bytes(stream.read(4), "big")
        response = stream.read(size)
    if size == 0 or len(response) < size:
        sys.exit(f"{client_id}: the broker closed the connection")
    return response[4:]


def main(address, client_id, *configs):
    host, _, port = address.rpartition(":")
    body = bytes([len(configs) + 1])
    for config in configs:
        key, _, value = config.partition("=")
        body += compact(key.rstrip("*")) + compact(value) + struct.pack(">b?", STRING, key.endswith("*")) + b"\0"
    with socket.create_connection((host.strip("[]"), int(port))) as conn:
        versions = request(conn, API_VERSIONS, 3, client_id, compact("push-config") + compact("1"))
        if not versions.endswith(MARKER):  # another broker may mean something else by key 95
            sys.exit(f"{client_id}: nothing is pushed: the broker is not brokerlab 0.4.0 or later")
        response = request(conn, PUSH_CONFIG, 0, client_id, body)
        code = struct.unpack(">h", response[5:7])[0]  # after the header's tags and the throttle time
        result = f"PushConfig failed with error code {code}" if code else "configuration accepted"
        print(f"{client_id}: {result}", flush=True)
        sys.stdin.read()
        return 0 if code == 0 else 1


if __name__ == "__main__":
    if len(sys.argv) < 4 or len(sys.argv) > 100:
        sys.exit(__doc__)
    sys.exit(main(*sys.argv[1:]))
