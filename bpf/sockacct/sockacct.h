// SPDX-License-Identifier: GPL-2.0 OR BSD-2-Clause
//
// The maps, the types that the programs share with Go, and helpers that look up map entries.
#pragma once

#include "../include/kernel.h"

#define ADDR_LEN 16 /* addresses are stored as IPv6; IPv4 as ::ffff:a.b.c.d */

#define ALIGN8 __attribute__((aligned(8))) /* lets clang copy words, not single bytes */

/*
 * The protocol detected from a client's first payload bytes, regardless of the listener's config.
 */
enum verdict {
	UNDECIDED, /* too few bytes have arrived */
	TLS,
	PLAINTEXT,
	UNKNOWN, /* the programs missed the first bytes */
};

/* The reasons why a count can be too low. They are the indexes of the "lost" map. */
enum loss {
	LOST_CONN,    /* a connection could not be tracked, so it is not counted at all */
	LOST_SOURCE,  /* a connection is missing from its address's count in "sources" */
	LOST_VERDICT, /* a connection's first bytes were missed, so it counts as UNKNOWN */
	LOST_MARK,    /* a high-water mark could not be raised because of contention */
	LOST_KINDS,
};

/*
 * The bits of conn.phase. The low byte holds the verdict. Each change is one atomic operation, and
 * only the program that made it updates the counters. The verdict, the first byte sent and the
 * close can therefore happen in any order and on any CPU.
 */
#define PHASE_VERDICT 0x0ff
#define PHASE_COUNTED 0x100 /* counted in port_count.established */
#define PHASE_SERVED  0x200 /* counted in gauge.served */
#define PHASE_CLOSING 0x400 /* the server closed or shut down, so it cannot become served */

/* The server side of one watched connection. The kernel frees it with the socket. */
struct conn {
	__u64 since_ns; /* CLOCK_MONOTONIC when it was established or seeded */
	__u64 netns;	/* the network namespace's cookie */
	__u64 cookie;	/* the kernel's socket ID (SO_COOKIE) */
	__u8 remote[ADDR_LEN] ALIGN8;
	__u8 local[ADDR_LEN] ALIGN8;
	__u8 listener[ADDR_LEN] ALIGN8; /* the address that its listener is bound to */
	__u16 local_port;
	__u16 remote_port;
	__u8 hello;	  /* bytes of a ClientHello matched so far */
	__u8 seeded;	  /* the connection predates the watch; the "seed" program counted it */
	__u8 source_bank; /* source_key.bank of its count; SOURCE_BANKS if it has none */
	__u8 by_listener; /* counted for its listener, not for the whole port */
	__u32 phase;
	__u32 pad2;
};

/*
 * Counts served connections: server sockets that have sent payload and have not begun to close. If
 * a server takes a slot before sending its first byte and releases it after close(), served never
 * exceeds its limit, whatever the clients do. The _max fields are high-water marks, so a mark above
 * the limit proves a violation.
 */
struct gauge {
	__s64 served;
	__s64 served_tls;
	__s64 served_plaintext;
	__s64 served_max;
	__s64 served_tls_max;
	__s64 served_plaintext_max;
	__u64 served_total;
};

/* Identifies one listener, or a whole port (those of its listeners without their own key). */
struct port_key {
	__u64 netns;
	__u8 listener[ADDR_LEN] ALIGN8; /* zero for a whole port */
	__u16 port;
	__u8 by_listener;
	__u8 pad[5];
};

struct port_count {
	__s64 established; /* = tls + plaintext + undecided + unknown */
	__s64 tls;
	__s64 plaintext;
	__s64 undecided;
	__s64 unknown;
	__s64 closing; /* established, but the server has closed or shut down */
	__u64 opened;
	__u64 closed;
	__u64 seeded;
	__u64 bytes_in;	 /* received on connections that have since closed */
	__u64 bytes_out; /* like bytes_in, but sent and acknowledged by the client */
	struct gauge gauge;
	__u32 group;	/* key in the "groups" map; 0 if the port is in no group */
	_Bool recorded; /* also count the port's connections in OPENS_BANK of "sources" */
};

/*
 * A client address can have several entries in the "sources" map, called banks. A connection is
 * counted in bank 0, or in the next bank if that entry is being deleted. Readers sum the banks.
 */
#define SOURCE_BANKS	4
#define OPENS_BANK	255	       /* extra bank with all connections so far; never swept */
#define SOURCE_DELETING (-(1LL << 62)) /* the value of an entry that is being deleted */

struct source_key {
	struct port_key port;
	__u8 addr[ADDR_LEN] ALIGN8;
	__u8 bank; /* below SOURCE_BANKS, or OPENS_BANK */
	__u8 pad[7];
};

/* Identifies a segment of a connection that is still in its TCP handshake, in the "early" map. */
struct early_key {
	__u64 netns;
	__u8 remote[ADDR_LEN] ALIGN8;
	__u8 local[ADDR_LEN] ALIGN8;
	__u16 remote_port;
	__u16 local_port;
	__u32 seq; /* sequence number of the first payload byte */
};

/* The state of TLS detection for a connection that is still in its TCP handshake. */
struct early_hello {
	__u8 hello;
	__u8 verdict;
	__u8 pad[2];
};

/* One connection, as the "list" program writes it for user space. */
struct conn_row {
	struct conn conn;
	__u64 bytes_in;
	__u64 bytes_out;
	__u32 rtt_us;
	__u8 state;
	__u8 pad[3];
};

/*
 * No map uses these types. The variables keep them in the object's BTF, from which bpf2go generates
 * the Go types.
 */
[[maybe_unused]] const struct conn_row *row_type;
[[maybe_unused]] const enum verdict *verdict_type;
[[maybe_unused]] const enum loss *loss_type;

/*
 * conns: the state of each counted connection.
 * Inserted: when a connection is established on a watched port, or is seeded.
 * Deleted: by the kernel, with the socket.
 * Full when: the socket's option memory (net.core.optmem_max) or the system's memory is exhausted
 * (LOST_CONN).
 */
struct {
	__uint(type, BPF_MAP_TYPE_SK_STORAGE);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__type(key, int);
	__type(value, struct conn);
} conns SEC(".maps");

/*
 * ports: the watched listeners and ports, with their counts. The programs check the "hints" map
 * first, which avoids a lookup here for most sockets of unwatched ports.
 * Inserted: only by user space.
 * Deleted: only by user space, and never while a connection of the port is counted.
 * Full when: more ports are watched than Options.MaxPorts; the insertion then fails.
 */
struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(max_entries, 1); /* set by user space */
	__type(key, struct port_key);
	__type(value, struct port_count);
} ports SEC(".maps");

#define HINT_SLOTS 4096

/*
 * hints: entry (port % HINT_SLOTS) * 2 + by_listener is non-zero if the "ports" map ever had such a
 * key. Hash lookups are most of the programs' cost, and this array avoids most of those that would
 * find nothing.
 * Inserted: by user space, before it inserts the key in "ports".
 * Deleted: never.
 * Full when: never.
 */
struct {
	__uint(type, BPF_MAP_TYPE_ARRAY);
	__uint(max_entries, HINT_SLOTS * 2);
	__type(key, __u32);
	__type(value, __u32);
} hints SEC(".maps");

/*
 * groups: one gauge for all ports that share a limit, such as the listeners of a broker. It is
 * needed because the high-water marks of single ports cannot be summed.
 * Inserted: only by user space.
 * Deleted: never.
 * Full when: there are more groups than Options.MaxPorts; the insertion then fails.
 */
struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(max_entries, 1); /* set by user space */
	__type(key, __u32);
	__type(value, struct gauge);
} groups SEC(".maps");

/*
 * sources: the current connections of a port per client address. If port_count.recorded is set,
 * OPENS_BANK also counts all connections so far.
 * Inserted: at an address's first connection.
 * Deleted: by the sweep_source program, if the count is zero.
 * Full when: more addresses connect between two sweeps than the map can hold (LOST_SOURCE).
 */
struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__uint(max_entries, 1); /* set by user space */
	__type(key, struct source_key);
	__type(value, __s64);
} sources SEC(".maps");

/*
 * early: the result of matching payload that arrived before the connection was established: in the
 * SYN, in the handshake's last packet, or while another CPU processed that packet.
 * Inserted: when a watched listener, or its socket in the state SYN_RECV, receives payload.
 * Deleted: when the connection is established and takes the entry of its first segment. Other
 * entries stay until they are evicted.
 * Full when: never. The least recently used entry is evicted. If its connection still needed it,
 * that gets the verdict UNKNOWN (LOST_VERDICT) when more payload arrives.
 */
struct {
	__uint(type, BPF_MAP_TYPE_LRU_HASH);
	__uint(max_entries, 1); /* set by user space */
	__type(key, struct early_key);
	__type(value, struct early_hello);
} early SEC(".maps");

/*
 * lost: the number of occurrences of each enum loss. If any is non-zero, the counts are lower
 * bounds.
 * Inserted, deleted: never, because an array's entries always exist.
 * Full when: never.
 */
struct {
	__uint(type, BPF_MAP_TYPE_PERCPU_ARRAY);
	__uint(max_entries, LOST_KINDS);
	__type(key, __u32);
	__type(value, __u64);
} lost SEC(".maps");

static __always_inline void count_loss(enum loss kind)
{
	__u32 i = kind;
	__u64 *n = bpf_map_lookup_elem(&lost, &i);
	if (n)
		__sync_fetch_and_add(n, 1);
}

static __always_inline void fill_port_key(struct port_key *key, const struct conn *c)
{
	__builtin_memset(key, 0, sizeof(*key));
	key->netns = c->netns;
	key->port = c->local_port;
	key->by_listener = c->by_listener;
	if (key->by_listener)
		__builtin_memcpy(key->listener, c->listener, ADDR_LEN);
}

/*
 * Returns the counts of the listener or port that a connection is counted for, or 0 if that is no
 * longer watched.
 */
static __always_inline struct port_count *lookup_counts(const struct conn *c)
{
	struct port_key key;
	fill_port_key(&key, c);
	return bpf_map_lookup_elem(&ports, &key);
}

/* Returns the gauge of a port's group, or 0 if the port is in no group. */
static __always_inline struct gauge *lookup_group(const struct port_count *port)
{
	__u32 id = port->group;
	return id ? bpf_map_lookup_elem(&groups, &id) : 0;
}

/* Writes addr4 to dst as an IPv4-mapped IPv6 address. */
static __always_inline void map_ipv4(__u8 *dst, __u32 addr4)
{
	*(__u64 *)dst = 0;
	*(__u32 *)(dst + 8) = bpf_htonl(0xffff);
	*(__u32 *)(dst + 12) = addr4;
}

/*
 * Writes to dst the address that an accepted socket's listener is bound to. An accepted socket is a
 * copy of its listener: it inherits the family, and the flag that bind() was given a specific
 * address. The result therefore identifies the listener that the kernel chose, even if that
 * listener has since closed or another has opened.
 */
static __always_inline void read_listener_addr(__u8 *dst, const struct tcp_sock *tp)
{
	__u8 *addr = __builtin_assume_aligned(dst, 8);
	const struct sock *sk = (const struct sock *)tp;
	const struct sock_common *skc = (const struct sock_common *)tp;
	int specific = BPF_CORE_READ_BITFIELD(sk, sk_userlocks) & SOCK_BINDADDR_LOCK;
	if (skc->skc_family == AF_INET)
		map_ipv4(addr, specific ? skc->skc_rcv_saddr : 0);
	else if (specific)
		__builtin_memcpy(addr, skc->skc_v6_rcv_saddr.in6_u.u6_addr32, ADDR_LEN);
	else
		__builtin_memset(addr, 0, ADDR_LEN);
}

/*
 * Reports whether the "ports" map may have a key with this port and this by_listener value. A false
 * result is certain, so the caller can skip the hash lookup.
 */
static __always_inline int has_hint(__u16 port, __u8 by_listener)
{
	__u32 i = port % HINT_SLOTS * 2 + by_listener;
	__u32 *hint = bpf_map_lookup_elem(&hints, &i);
	return hint && *hint;
}

/*
 * Returns the counts of a socket's listener, or else those of its whole port, or 0 if neither is
 * watched. On success, key is the key that matched. The namespace is read from the socket, because
 * cgroup_skb programs can call bpf_get_netns_cookie only since about Linux 6.15.
 */
static __always_inline struct port_count *lookup_watched(struct port_key *key,
							 const struct tcp_sock *tp)
{
	const struct sock_common *skc = (const struct sock_common *)tp;
	__u16 port = skc->skc_num;
	int by_listener = has_hint(port, 1), by_port = has_hint(port, 0);
	if (!by_listener && !by_port)
		return 0;
	__builtin_memset(key, 0, sizeof(*key));
	key->netns = skc->skc_net.net->net_cookie;
	key->port = port;
	if (by_listener) {
		key->by_listener = 1;
		read_listener_addr(key->listener, tp);
		struct port_count *counts = bpf_map_lookup_elem(&ports, key);
		if (counts || !by_port)
			return counts;
		key->by_listener = 0;
		__builtin_memset(key->listener, 0, ADDR_LEN);
	}
	return bpf_map_lookup_elem(&ports, key);
}
