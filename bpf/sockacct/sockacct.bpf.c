// SPDX-License-Identifier: GPL-2.0 OR BSD-2-Clause

//go:build ignore

// Counts the TCP connections of watched listeners and ports, at the server's end, in every network
// namespace under the cgroup.
//
//   established  what the kernel calls connected: from the end of the handshake, in the accept
//                queue too, until CLOSE
//   served       what the server took up: from the first payload it sends until its own close
//
// Hooks only; what each step counts is in count.h, how TLS is told is in hello.h, the maps are in
// sockacct.h.

#include "hello.h"

#define RTT_SHIFT 3 /* the kernel keeps eighths of a microsecond */

char LICENSE[] SEC("license") = "Dual BSD/GPL";

static __always_inline void on_established(struct bpf_sock_ops *ctx, struct bpf_sock *sk,
					   __u32 callbacks)
{
	struct tcp_sock *tp = bpf_skc_to_tcp_sock(sk);
	if (!tp)
		return;
	struct port_key key;
	struct port_count *counts = watched(&key, tp);
	if (!counts)
		return;
	struct conn *c = bpf_sk_storage_get(&conns, sk, 0, BPF_SK_STORAGE_GET_F_CREATE);
	if (!c || bpf_sock_ops_cb_flags_set(ctx, callbacks | BPF_SOCK_OPS_STATE_CB_FLAG)) {
		lose(LOST_CONN);
		return;
	}
	if (c->phase)
		return; /* seeded before this hook came to it */
	describe(c, tp);
	c->by_listener = key.by_listener;
	c->cookie = bpf_get_socket_cookie(ctx);
	count_opened(c, counts, take_early_hello(c, ctx));
}

/*
 * tcp_set_state() calls this directly, under the socket's lock. A tracepoint tells the same story,
 * but tracing programs miss events when a softirq interrupts one on the same CPU, and each miss
 * would leave a gauge too high for ever.
 */
SEC("sockops")
int on_state(struct bpf_sock_ops *ctx)
{
	/* All loads from ctx come first and stay apart: the verifier refuses what clang makes of
	 * them across branches. */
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
		count_over(c);
	else if (state == BPF_TCP_CLOSE)
		count_closed(c, bpf_skc_to_tcp_sock(sk));
	return 1;
}

/* Runs without the socket's lock; returns 1 always: every packet passes. */
SEC("cgroup_skb/ingress")
int on_ingress(struct __sk_buff *skb)
{
	struct bpf_sock *sk = skb->sk;
	if (!sk)
		return 1;
	sk = bpf_sk_fullsock(sk);
	if (!sk || sk->protocol != IPPROTO_TCP)
		return 1;
	if (sk->state == BPF_TCP_LISTEN) {
		struct tcp_sock *tp = bpf_skc_to_tcp_sock(sk);
		struct port_key key;
		if (tp && watched(&key, tp))
			keep_early_hello(skb, key.netns);
		return 1;
	}
	struct conn *c = bpf_sk_storage_get(&conns, sk, 0, 0);
	if (c && (c->phase & (PHASE_COUNTED | PHASE_VERDICT)) == PHASE_COUNTED)
		read_hello(skb, sk, c);
	return 1;
}

/*
 * Runs under the socket's lock, so it never races with our close. data_segs_out holds this packet
 * already: nothing has to be parsed. What leaves only after close() (cork, zero window) was never
 * served.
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
	if (!c || (c->phase & (PHASE_COUNTED | PHASE_SERVED | PHASE_OVER)) != PHASE_COUNTED)
		return 1;
	struct bpf_tcp_sock *tp = bpf_tcp_sock(sk);
	if (!tp || !tp->data_segs_out)
		return 1;
	struct port_count *port = counts_of(c);
	if (port)
		count_served(c, port);
	return 1;
}

/* One end of a connection, or 0. What a tcp iterator meets otherwise: listeners, TIME_WAIT and
 * half-open ones that are no full sockets, and ends that are closed already. */
static __always_inline struct tcp_sock *connected(struct sock_common *skc)
{
	__u8 state = skc->skc_state;
	if (state != BPF_TCP_ESTABLISHED && state != BPF_TCP_CLOSE_WAIT &&
	    state != BPF_TCP_FIN_WAIT1 && state != BPF_TCP_FIN_WAIT2 && state != BPF_TCP_CLOSING &&
	    state != BPF_TCP_LAST_ACK)
		return 0;
	return bpf_skc_to_tcp_sock(skc);
}

/* This end of a connection has closed or shut down. */
static __always_inline int ending(const struct tcp_sock *tp)
{
	__u8 state = ((const struct sock_common *)tp)->skc_state;
	return state != BPF_TCP_ESTABLISHED && state != BPF_TCP_CLOSE_WAIT;
}

/*
 * Tells a server's end from an outgoing socket with the same local port. It has inherited its
 * listener's backlog. After listen(0) that says nothing, but the byte counts do: only a socket that
 * called connect() has its SYN among the acknowledged bytes.
 */
static __always_inline int accepted(const struct tcp_sock *tp)
{
	if (((const struct sock *)tp)->sk_max_ack_backlog)
		return 1;
	__u32 in_flight = tp->snd_nxt - tp->snd_una;
	__u32 fin = ending(tp) && tp->snd_nxt == tp->write_seq;
	return tp->bytes_acked + in_flight == tp->bytes_sent - tp->bytes_retrans + fin;
}

/* Opened once a network namespace after the hooks are attached. Runs under lock_sock(): whoever
 * comes first, this or a hook, counts. */
SEC("iter/tcp")
int seed(struct bpf_iter__tcp *ctx)
{
	struct sock_common *skc = ctx->sk_common;
	if (!skc)
		return 0;
	struct tcp_sock *tp = connected(skc);
	if (!tp)
		return 0;
	struct port_key key;
	struct port_count *port = watched(&key, tp);
	if (!port || !accepted(tp))
		return 0;
	struct conn *c =
		bpf_sk_storage_get(&conns, (struct sock *)tp, 0, BPF_SK_STORAGE_GET_F_CREATE);
	if (!c) {
		lose(LOST_CONN);
		return 0;
	}
	if (c->phase)
		return 0;
	/* Without this flag on_state never hears of the socket again. Flags of other programs stay. */
	__u32 callbacks = tp->bpf_sock_ops_cb_flags | BPF_SOCK_OPS_STATE_CB_FLAG;
	if (bpf_setsockopt(tp, SOL_TCP, TCP_BPF_SOCK_OPS_CB_FLAGS, &callbacks, sizeof(callbacks))) {
		lose(LOST_CONN);
		return 0;
	}
	describe(c, tp);
	c->by_listener = key.by_listener;
	c->seeded = 1;
	c->cookie = bpf_get_socket_cookie((void *)tp);
	count_opened(c, port, tp->bytes_received ? UNKNOWN : UNDECIDED);
	if (ending(tp))
		count_over(c);
	else if (tp->bytes_sent)
		count_served(c, port);
	return 0;
}

/* Connections of watched ports in one network namespace, with what their sockets know now; those
 * that were never counted have phase 0. (An iterator over conns would see all namespaces at once,
 * but some kernels refuse map iterators.) */
SEC("iter/tcp")
int list(struct bpf_iter__tcp *ctx)
{
	struct sock_common *skc = ctx->sk_common;
	if (!skc)
		return 0;
	struct tcp_sock *tp = connected(skc);
	struct port_key key;
	if (!tp || !watched(&key, tp))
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
	} else if (accepted(tp)) {
		describe(&row.conn, tp);
		row.conn.cookie = bpf_get_socket_cookie((void *)tp);
	} else {
		return 0;
	}
	bpf_seq_write(ctx->meta->seq, &row, sizeof(row));
	return 0;
}

/* User space cannot set one field of a live value: it runs this to start the marks of a port and of
 * its group anew. */
SEC("syscall")
int reset_marks(struct port_key *key)
{
	struct port_key k = *key;
	struct port_count *port = bpf_map_lookup_elem(&ports, &k);
	if (!port)
		return 1;
	restart_marks(&port->gauge);
	struct gauge *group = group_of(port);
	if (group)
		restart_marks(group);
	return 0;
}

/*
 * Deletes an address's entry if it is at zero; returns 1 if it did. It is never attached: user
 * space runs it with the key as the packet. It is not a syscall program, because those are
 * sleepable, and Linux before 6.1 allows sleepable programs only preallocated maps.
 */
SEC("socket")
int sweep_source(struct __sk_buff *skb)
{
	struct source_key k;
	if (bpf_skb_load_bytes(skb, 0, &k, sizeof(k)))
		return 0;
	__s64 *n = bpf_map_lookup_elem(&sources, &k);
	if (!n || __sync_val_compare_and_swap(n, 0, SOURCE_GONE) != 0)
		return 0;
	bpf_map_delete_elem(&sources, &k);
	return 1;
}
