// SPDX-License-Identifier: GPL-2.0 OR BSD-2-Clause
//
// Updates the counters at each event in a connection's life.
#pragma once

#include "sockacct.h"

#define PHASE_TRIES 5  /* a phase changes at most four times, so a fifth try cannot fail */
#define MARK_TRIES  64 /* a compare-and-swap fails only if the mark changed concurrently */

static __always_inline void atomic_add(__s64 *n, __s64 delta)
{
	__sync_fetch_and_add(n, delta);
}

static __always_inline void atomic_add_unsigned(__u64 *n, __u64 delta)
{
	__sync_fetch_and_add(n, delta);
}

static __always_inline __s64 *verdict_counter(struct port_count *port, __u8 verdict)
{
	switch (verdict) {
	case UNDECIDED:
		return &port->undecided;
	case TLS:
		return &port->tls;
	case PLAINTEXT:
		return &port->plaintext;
	}
	return &port->unknown;
}

/*
 * Atomically changes *phase with a compare-and-swap loop: it clears the "clear" bits and sets the
 * "set" bits, provided that *phase has all "need" bits and no "forbid" bit. Returns the previous
 * phase, or 0 if it made no change.
 */
static __always_inline __u32 change_phase(__u32 *phase, __u32 need, __u32 forbid, __u32 clear,
					  __u32 set)
{
	__u32 current = *(volatile __u32 *)phase;
	for (int i = 0; i < PHASE_TRIES; i++) {
		if ((current & need) != need || (current & forbid))
			return 0;
		__u32 found = __sync_val_compare_and_swap(phase, current, (current & ~clear) | set);
		if (found == current)
			return current;
		current = found;
	}
	return 0;
}

/*
 * Raises a high-water mark to n, unless it is already as high. After MARK_TRIES failed attempts, it
 * gives up and counts LOST_MARK.
 */
static __always_inline void raise_mark(__s64 *mark, __s64 n)
{
	__s64 current = *(volatile __s64 *)mark;
	for (int i = 0; i < MARK_TRIES; i++) {
		if (current >= n)
			return;
		__s64 found = __sync_val_compare_and_swap(mark, current, n);
		if (found == current)
			return;
		current = found;
	}
	count_loss(LOST_MARK);
}

/*
 * Increments n and raises the high-water mark to the result of that increment, so that no peak is
 * missed.
 */
static __always_inline void raise_gauge(__s64 *n, __s64 *mark)
{
	raise_mark(mark, __sync_fetch_and_add(n, 1) + 1);
}

/* Adds a served connection to the TLS or plaintext count. Other verdicts have no count. */
static __always_inline void gauge_add_verdict(struct gauge *g, __u8 verdict)
{
	if (verdict == TLS)
		raise_gauge(&g->served_tls, &g->served_tls_max);
	else if (verdict == PLAINTEXT)
		raise_gauge(&g->served_plaintext, &g->served_plaintext_max);
}

static __always_inline void gauge_up(struct gauge *g, __u8 verdict)
{
	raise_gauge(&g->served, &g->served_max);
	gauge_add_verdict(g, verdict);
	atomic_add_unsigned(&g->served_total, 1);
}

static __always_inline void gauge_down(struct gauge *g, __u8 verdict)
{
	if (verdict == TLS)
		atomic_add(&g->served_tls, -1);
	else if (verdict == PLAINTEXT)
		atomic_add(&g->served_plaintext, -1);
	atomic_add(&g->served, -1);
}

/* Resets a high-water mark to the current count. */
static __always_inline void reset_mark(__s64 *n, __s64 *mark)
{
	__sync_lock_test_and_set(mark, 0);
	raise_mark(mark, *(volatile __s64 *)n);
}

static __always_inline void reset_gauge_marks(struct gauge *g)
{
	reset_mark(&g->served, &g->served_max);
	reset_mark(&g->served_tls, &g->served_tls_max);
	reset_mark(&g->served_plaintext, &g->served_plaintext_max);
}

static __always_inline void fill_source_key(struct source_key *key, const struct conn *c, __u8 bank)
{
	__builtin_memset(key, 0, sizeof(*key));
	fill_port_key(&key->port, c);
	key->bank = bank;
	__builtin_memcpy(key->addr, c->remote, ADDR_LEN);
}

/*
 * Counts a connection under its client address, and stores the bank that it used in c. sweep_source
 * can delete the entry concurrently, so the increment is verified afterwards. An entry under
 * deletion is negative (SOURCE_DELETING). If the entry's memory was reused for another address, a
 * second lookup returns a different pointer. In both cases the increment is undone and repeated in
 * the next bank. If the map is full or no bank works, it counts LOST_SOURCE.
 */
static __always_inline void source_add(struct conn *c)
{
	struct source_key key;
	fill_source_key(&key, c, 0);
	for (__u8 bank = 0; bank < SOURCE_BANKS; bank++) {
		key.bank = bank;
		__s64 *n = bpf_map_lookup_elem(&sources, &key);
		if (!n) {
			__s64 zero = 0;
			bpf_map_update_elem(&sources, &key, &zero, BPF_NOEXIST);
			n = bpf_map_lookup_elem(&sources, &key);
		}
		if (!n)
			break;
		__s64 old_count = __sync_fetch_and_add(n, 1);
		if (old_count >= 0 && bpf_map_lookup_elem(&sources, &key) == n) {
			c->source_bank = bank;
			return;
		}
		atomic_add(n, -1);
	}
	c->source_bank = SOURCE_BANKS;
	count_loss(LOST_SOURCE);
}

/* Removes a connection from its client address's count, if source_add counted it. */
static __always_inline void source_sub(const struct conn *c)
{
	if (c->source_bank >= SOURCE_BANKS)
		return;
	struct source_key key;
	fill_source_key(&key, c, c->source_bank);
	__s64 *n = bpf_map_lookup_elem(&sources, &key);
	if (n)
		atomic_add(n, -1);
}

/*
 * Adds a connection to its client address's total in OPENS_BANK, and creates the entry if needed.
 * If the insertion fails, another CPU may have created the entry, so it is looked up again.
 */
static __always_inline void record_open(const struct conn *c)
{
	struct source_key key;
	fill_source_key(&key, c, OPENS_BANK);
	__s64 one = 1, *n = bpf_map_lookup_elem(&sources, &key);
	if (!n && !bpf_map_update_elem(&sources, &key, &one, BPF_NOEXIST))
		return;
	if (n || (n = bpf_map_lookup_elem(&sources, &key)))
		atomic_add(n, 1);
	else
		count_loss(LOST_SOURCE);
}

/* Copies a socket's namespace, addresses and ports to c, and sets its start time. */
static __always_inline void fill_conn(struct conn *c, const struct tcp_sock *tp)
{
	const struct sock_common *skc = (const struct sock_common *)tp;
	read_listener_addr(c->listener, tp);
	c->netns = skc->skc_net.net->net_cookie;
	c->local_port = skc->skc_num;
	c->remote_port = bpf_ntohs(skc->skc_dport);
	if (skc->skc_family == AF_INET) {
		map_ipv4(c->remote, skc->skc_daddr);
		map_ipv4(c->local, skc->skc_rcv_saddr);
	} else {
		__builtin_memcpy(c->remote, skc->skc_v6_daddr.in6_u.u6_addr32, ADDR_LEN);
		__builtin_memcpy(c->local, skc->skc_v6_rcv_saddr.in6_u.u6_addr32, ADDR_LEN);
	}
	c->since_ns = bpf_ktime_get_ns();
}

/*
 * Adds a new or seeded connection to the counts of its port and client address. It sets the phase
 * last, so that the other programs ignore the connection until it is fully counted.
 */
static __always_inline void count_opened(struct conn *c, struct port_count *port, __u8 verdict)
{
	atomic_add(&port->established, 1);
	atomic_add(verdict_counter(port, verdict), 1);
	atomic_add_unsigned(c->seeded ? &port->seeded : &port->opened, 1);
	source_add(c);
	if (port->recorded)
		record_open(c);
	__sync_lock_test_and_set(&c->phase, PHASE_COUNTED | verdict);
}

/* Moves an undecided connection to the counts of its verdict. UNKNOWN also counts as a loss. */
static __always_inline void count_verdict(struct conn *c, __u8 verdict)
{
	__u32 old_phase = change_phase(&c->phase, PHASE_COUNTED, PHASE_VERDICT, 0, verdict);
	struct port_count *port = old_phase ? lookup_counts(c) : 0;
	if (!port)
		return;
	if (verdict == UNKNOWN)
		count_loss(LOST_VERDICT);
	atomic_add(&port->undecided, -1);
	atomic_add(verdict_counter(port, verdict), 1);
	if (!(old_phase & PHASE_SERVED))
		return;
	/* The connection became served while it was undecided, so the gauges lack its verdict. */
	gauge_add_verdict(&port->gauge, verdict);
	struct gauge *group = lookup_group(port);
	if (group)
		gauge_add_verdict(group, verdict);
}

/*
 * Marks a connection as served and adds it to the gauges of its port and group. Does nothing if the
 * connection is already served, is closing or is not counted.
 */
static __always_inline void count_served(struct conn *c, struct port_count *port)
{
	__u32 old_phase = change_phase(&c->phase, PHASE_COUNTED, PHASE_SERVED | PHASE_CLOSING, 0,
				       PHASE_SERVED);
	if (!old_phase)
		return;
	gauge_up(&port->gauge, old_phase & PHASE_VERDICT);
	struct gauge *group = lookup_group(port);
	if (group)
		gauge_up(group, old_phase & PHASE_VERDICT);
}

/*
 * Removes a connection from the gauges of its port and group, if its previous phase, which the
 * caller passes, has PHASE_SERVED.
 */
static __always_inline void count_unserved(struct port_count *port, __u32 phase)
{
	if (!(phase & PHASE_SERVED))
		return;
	gauge_down(&port->gauge, phase & PHASE_VERDICT);
	struct gauge *group = lookup_group(port);
	if (group)
		gauge_down(group, phase & PHASE_VERDICT);
}

/*
 * Marks a connection as closing and no longer served. It runs during the server's close() or
 * shutdown(), so the gauges drop before that call returns.
 */
static __always_inline void count_closing(struct conn *c)
{
	__u32 old_phase =
		change_phase(&c->phase, PHASE_COUNTED, PHASE_CLOSING, PHASE_SERVED, PHASE_CLOSING);
	struct port_count *port = old_phase ? lookup_counts(c) : 0;
	if (!port)
		return;
	atomic_add(&port->closing, 1);
	count_unserved(port, old_phase);
}

/*
 * Removes a closed connection from the counts that include it, and adds its bytes to the port's
 * totals. The port number comes from struct conn, because the socket has already released its port.
 */
static __always_inline void count_closed(struct conn *c, const struct tcp_sock *tp)
{
	__u32 old_phase = __sync_lock_test_and_set(&c->phase, 0);
	if (!(old_phase & PHASE_COUNTED))
		return;
	source_sub(c);
	struct port_count *port = lookup_counts(c);
	if (!port)
		return;
	count_unserved(port, old_phase);
	if (old_phase & PHASE_CLOSING)
		atomic_add(&port->closing, -1);
	if (tp) {
		atomic_add_unsigned(&port->bytes_in, tp->bytes_received);
		atomic_add_unsigned(&port->bytes_out, tp->bytes_acked);
	}
	atomic_add_unsigned(&port->closed, 1);
	atomic_add(verdict_counter(port, old_phase & PHASE_VERDICT), -1);
	atomic_add(&port->established, -1);
}
