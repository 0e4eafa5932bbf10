// SPDX-License-Identifier: GPL-2.0 OR BSD-2-Clause

//go:build ignore

// Counts the server side of TCP connections to watched listeners and ports, in every network
// namespace under the cgroup. There are two kinds of count:
//
//   established  from the end of the TCP handshake, including the time in the accept queue, until
//                the state CLOSE
//   served       from the first payload that the server sends until the server closes the socket
//
// This file has the programs. count.h updates the counters, hello.h detects TLS, and sockacct.h
// defines the maps.

#include "hello.h"

#define RTT_SHIFT 3 /* srtt_us is in eighths of a microsecond */

char LICENSE[] SEC("license") = "Dual BSD/GPL";

/*
 * Starts counting a newly established server socket if its listener or port is watched, and asks
 * the kernel to call on_state for the socket's later state changes.
 */
static __always_inline void on_established(struct bpf_sock_ops *ctx, struct bpf_sock *sk,
					   __u32 callbacks)
{
	struct tcp_sock *tp = bpf_skc_to_tcp_sock(sk);
	if (!tp)
		return;
	struct port_key key;
	struct port_count *counts = lookup_watched(&key, tp);
	if (!counts)
		return;
	struct conn *c = bpf_sk_storage_get(&conns, sk, 0, BPF_SK_STORAGE_GET_F_CREATE);
	if (!c || bpf_sock_ops_cb_flags_set(ctx, callbacks | BPF_SOCK_OPS_STATE_CB_FLAG)) {
		count_loss(LOST_CONN);
		return;
	}
	if (c->phase)
		return; /* the "seed" program has already counted the connection */
	fill_conn(c, tp);
	c->by_listener = key.by_listener;
	c->cookie = bpf_get_socket_cookie(ctx);
	/*
	 * Set the phase before taking the early entry. on_ingress saves the entry before it reads
	 * the phase, so at least one of the two sees a packet that arrives on another CPU.
	 */
	count_opened(c, counts, UNDECIDED);
	__u8 verdict = take_early_hello(c, ctx);
	if (verdict)
		count_verdict(c, verdict);
}

/*
 * Counts connections when they are established, start to close, and end. tcp_set_state() calls this
 * program directly, under the socket's lock. A tracepoint reports the same state changes, but a
 * tracing program misses events when a softirq interrupts it on the same CPU, and each miss would
 * leave a gauge too high forever.
 */
SEC("sockops")
int on_state(struct bpf_sock_ops *ctx)
{
	/*
	 * Load all fields of ctx first. The empty asm keeps the loads separate, because the
	 * verifier rejects the code that clang generates when it merges them across branches.
	 */
	struct bpf_sock *sk = ctx->sk;
	__u32 op = ctx->op, callbacks = ctx->bpf_sock_ops_cb_flags;
	__u32 state = ctx->args[1];
	asm volatile("" : "+r"(op), "+r"(callbacks), "+r"(state));

	if (!sk)
		return 1;
	if (op == BPF_SOCK_OPS_PASSIVE_ESTABLISHED_CB) {
		on_established(ctx, sk, callbacks);
		return 1;
	}
	if (op != BPF_SOCK_OPS_STATE_CB)
		return 1;
	struct conn *c = bpf_sk_storage_get(&conns, sk, 0, 0);
	if (!c)
		return 1;
	if (state == BPF_TCP_FIN_WAIT1 || state == BPF_TCP_LAST_ACK)
		count_closing(c);
	else if (state == BPF_TCP_CLOSE)
		count_closed(c, bpf_skc_to_tcp_sock(sk));
	return 1;
}

/*
 * Detects TLS from a client's first payload bytes. Runs without the socket's lock. Always returns
 * 1, which lets the packet pass.
 */
SEC("cgroup_skb/ingress")
int on_ingress(struct __sk_buff *skb)
{
	struct bpf_sock *sk = skb->sk;
	if (!sk)
		return 1;
	sk = bpf_sk_fullsock(sk);
	if (!sk || sk->protocol != IPPROTO_TCP)
		return 1;
	__u32 state = sk->state;
	if (state == BPF_TCP_LISTEN || state == BPF_TCP_SYN_RECV) {
		struct tcp_sock *tp = bpf_skc_to_tcp_sock(sk);
		struct port_key key;
		if (tp && lookup_watched(&key, tp))
			save_early_hello(skb, key.netns);
	}
	struct conn *c = bpf_sk_storage_get(&conns, sk, 0, 0);
	if (!c)
		return 1;
	__u32 phase = c->phase;
	if (state == BPF_TCP_SYN_RECV) /* an atomic read, which cannot overtake the save above */
		phase = __sync_val_compare_and_swap(&c->phase, 0, 0);
	if ((phase & (PHASE_COUNTED | PHASE_VERDICT)) == PHASE_COUNTED)
		read_hello(skb, sk, c);
	return 1;
}

/*
 * Marks a connection as served when the server first sends payload. Runs under the socket's lock,
 * so it never races with the server's close. data_segs_out already includes this packet, so the
 * packet need not be parsed. If the first payload leaves only after close(), because of TCP_CORK or
 * a zero window, the connection never counts as served.
 */
SEC("cgroup_skb/egress")
int on_egress(struct __sk_buff *skb)
{
	struct bpf_sock *sk = skb->sk;
	if (!sk)
		return 1;
	sk = bpf_sk_fullsock(sk);
	if (!sk)
		return 1;
	struct conn *c = bpf_sk_storage_get(&conns, sk, 0, 0);
	if (!c || (c->phase & (PHASE_COUNTED | PHASE_SERVED | PHASE_CLOSING)) != PHASE_COUNTED)
		return 1;
	struct bpf_tcp_sock *tp = bpf_tcp_sock(sk);
	if (!tp || !tp->data_segs_out)
		return 1;
	struct port_count *port = lookup_counts(c);
	if (port)
		count_served(c, port);
	return 1;
}

/*
 * Returns the tcp_sock of a connected socket. Returns 0 for everything else that a TCP iterator
 * visits: listeners, closed sockets, sockets in a handshake, and TIME_WAIT entries.
 */
static __always_inline struct tcp_sock *connected_tcp_sock(struct sock_common *skc)
{
	__u8 state = skc->skc_state;
	if (state != BPF_TCP_ESTABLISHED && state != BPF_TCP_CLOSE_WAIT &&
	    state != BPF_TCP_FIN_WAIT1 && state != BPF_TCP_FIN_WAIT2 && state != BPF_TCP_CLOSING &&
	    state != BPF_TCP_LAST_ACK)
		return 0;
	return bpf_skc_to_tcp_sock(skc);
}

/* Reports whether the local side of a connected socket has closed or shut down. */
static __always_inline int is_closing(const struct tcp_sock *tp)
{
	__u8 state = ((const struct sock_common *)tp)->skc_state;
	return state != BPF_TCP_ESTABLISHED && state != BPF_TCP_CLOSE_WAIT;
}

/*
 * Reports whether a socket was accepted, as opposed to an outgoing socket with the same local port.
 * An accepted socket inherits its listener's backlog, so a non-zero backlog settles it. After
 * listen(0) the backlog is zero, and the byte counts decide: only a socket that called connect()
 * counts its SYN among the acknowledged bytes, which makes the two sides of the equation differ.
 */
static __always_inline int is_server_side(const struct tcp_sock *tp)
{
	if (((const struct sock *)tp)->sk_max_ack_backlog)
		return 1;
	__u32 in_flight = tp->snd_nxt - tp->snd_una;
	__u32 fin = is_closing(tp) && tp->snd_nxt == tp->write_seq;
	return tp->bytes_acked + in_flight == tp->bytes_sent - tp->bytes_retrans + fin;
}

/*
 * Counts the connections that already exist. User space runs it in each network namespace after the
 * hooks are attached. It runs under lock_sock(), so either this program or on_state counts a
 * connection, whichever sees it first.
 */
SEC("iter/tcp")
int seed(struct bpf_iter__tcp *ctx)
{
	struct sock_common *skc = ctx->sk_common;
	if (!skc)
		return 0;
	struct tcp_sock *tp = connected_tcp_sock(skc);
	if (!tp)
		return 0;
	struct port_key key;
	struct port_count *port = lookup_watched(&key, tp);
	if (!port || !is_server_side(tp))
		return 0;
	struct conn *c =
		bpf_sk_storage_get(&conns, (struct sock *)tp, 0, BPF_SK_STORAGE_GET_F_CREATE);
	if (!c) {
		count_loss(LOST_CONN);
		return 0;
	}
	if (c->phase)
		return 0; /* already counted, by on_state or by an earlier run */
	/*
	 * This flag makes the kernel call on_state for the socket. Other programs' flags are
	 * preserved.
	 */
	__u32 callbacks = tp->bpf_sock_ops_cb_flags | BPF_SOCK_OPS_STATE_CB_FLAG;
	if (bpf_setsockopt(tp, SOL_TCP, TCP_BPF_SOCK_OPS_CB_FLAGS, &callbacks, sizeof(callbacks))) {
		count_loss(LOST_CONN);
		return 0;
	}
	fill_conn(c, tp);
	c->by_listener = key.by_listener;
	c->seeded = 1;
	c->cookie = bpf_get_socket_cookie((void *)tp);
	count_opened(c, port, tp->bytes_received ? UNKNOWN : UNDECIDED);
	if (is_closing(tp))
		count_closing(c);
	else if (tp->bytes_sent)
		count_served(c, port);
	return 0;
}

/*
 * Writes a conn_row for each connection of a watched port in one network namespace. Connections
 * that are not counted have phase 0. An iterator over the "conns" map would cover all namespaces,
 * but some kernels refuse map iterators.
 */
SEC("iter/tcp")
int list(struct bpf_iter__tcp *ctx)
{
	struct sock_common *skc = ctx->sk_common;
	if (!skc)
		return 0;
	struct tcp_sock *tp = connected_tcp_sock(skc);
	struct port_key key;
	if (!tp || !lookup_watched(&key, tp))
		return 0;
	struct conn_row row = {
		.state = skc->skc_state,
		.bytes_in = tp->bytes_received,
		.bytes_out = tp->bytes_acked,
		.rtt_us = tp->srtt_us >> RTT_SHIFT,
	};
	struct conn *c = bpf_sk_storage_get(&conns, (struct sock *)tp, 0, 0);
	if (c && c->phase & PHASE_COUNTED) {
		row.conn = *c;
	} else if (is_server_side(tp)) {
		fill_conn(&row.conn, tp);
		row.conn.cookie = bpf_get_socket_cookie((void *)tp);
	} else {
		return 0;
	}
	bpf_seq_write(ctx->meta->seq, &row, sizeof(row));
	return 0;
}

/*
 * Resets the high-water marks of a port and of its group, and returns 1 if the port is not watched.
 * User space runs this program because it cannot update single fields of a value that the hooks are
 * changing.
 */
SEC("syscall")
int reset_marks(struct port_key *key)
{
	struct port_key k = *key;
	struct port_count *port = bpf_map_lookup_elem(&ports, &k);
	if (!port)
		return 1;
	reset_gauge_marks(&port->gauge);
	struct gauge *group = lookup_group(port);
	if (group)
		reset_gauge_marks(group);
	return 0;
}

/*
 * Deletes an entry of the "sources" map if its count is zero, and returns 1 if it did. It first
 * swaps the zero for SOURCE_DELETING, so that a concurrent source_add notices the deletion.
 *
 * The program is never attached: user space runs it with the key as the packet. It is not a syscall
 * program, because those are sleepable, and before Linux 6.1 sleepable programs can use only
 * preallocated maps.
 */
SEC("socket")
int sweep_source(struct __sk_buff *skb)
{
	struct source_key k;
	if (bpf_skb_load_bytes(skb, 0, &k, sizeof(k)))
		return 0;
	__s64 *n = bpf_map_lookup_elem(&sources, &k);
	if (!n || __sync_val_compare_and_swap(n, 0, SOURCE_DELETING) != 0)
		return 0;
	bpf_map_delete_elem(&sources, &k);
	return 1;
}
