// SPDX-License-Identifier: GPL-2.0 OR BSD-2-Clause

//go:build ignore

// Gives the outgoing TCP connections of each cgroup a source address, and counts them.

#include <linux/bpf.h>
#include <bpf/bpf_endian.h>
#include <bpf/bpf_helpers.h>

#define AF_INET 2
#define AF_INET6 10
#define IPPROTO_TCP 6
#define REFUSE 0
#define ALLOW 1

char LICENSE[] SEC("license") = "Dual BSD/GPL";

struct client {
	__u8 address[16]; /* IPv4 as ::ffff:a.b.c.d */
	__u64 attempts;
	__s64 open;
};

/*
 * The clients, keyed by cgroup ID. User space sets the size, inserts each entry before its cgroup
 * has a thread, and never deletes one.
 */
struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(max_entries, 1);
	__type(key, __u64);
	__type(value, struct client);
} clients SEC(".maps");

/*
 * The ID of the cgroup that connected a socket, from connect(2) until the socket is freed. If the
 * entry cannot be allocated, connect(2) fails.
 */
struct {
	__uint(type, BPF_MAP_TYPE_SK_STORAGE);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__type(key, int);
	__type(value, __u64);
} owners SEC(".maps");

static __always_inline int is_ipv4(const __u32 a[4])
{
	return !a[0] && !a[1] && a[2] == bpf_htonl(0xffff);
}

static __always_inline int is_loopback(const __u32 a[4])
{
	if (is_ipv4(a))
		return bpf_ntohl(a[3]) >> 24 == 127;
	return !a[0] && !a[1] && !a[2] && a[3] == bpf_htonl(1);
}

/*
 * Binds the socket to address a with an ephemeral port, and returns 0 on success. The local struct
 * serves as either a sockaddr_in or a sockaddr_in6.
 */
static __always_inline long bind_source(struct bpf_sock_addr *ctx, int family, const __u32 a[4])
{
	struct {
		__u16 family, port;
		__u32 ipv4; /* for AF_INET6, this is sin6_flowinfo and stays 0 */
		__u32 ipv6[4], scope;
	} sa = {.family = family};
	if (family == AF_INET)
		sa.ipv4 = a[3];
	else
		__builtin_memcpy(sa.ipv6, a, sizeof(sa.ipv6));
	return bpf_bind(ctx, (struct sockaddr *)&sa, sizeof(sa));
}

/*
 * Binds a TCP socket to the address of the client whose cgroup the thread is in, and records that
 * client as the socket's owner. A socket that connects to a loopback address is not bound. Refuses
 * the connection if the thread's cgroup is not a client's, if a non-loopback destination has
 * another address family than the client, or if binding or recording fails. Other protocols are
 * allowed.
 */
static __always_inline int on_connect(struct bpf_sock_addr *ctx, int family, const __u32 to[4])
{
	if (ctx->protocol != IPPROTO_TCP)
		return ALLOW;
	__u64 id = bpf_get_current_cgroup_id();
	struct client *c = bpf_map_lookup_elem(&clients, &id);
	if (!c)
		return REFUSE;
	const __u32 *from = (const __u32 *)c->address;
	if (!is_loopback(to) && (is_ipv4(to) != is_ipv4(from) || bind_source(ctx, family, from)))
		return REFUSE;
	if (!bpf_sk_storage_get(&owners, ctx->sk, &id, BPF_SK_STORAGE_GET_F_CREATE))
		return REFUSE;
	return ALLOW;
}

SEC("cgroup/connect4")
int on_connect4(struct bpf_sock_addr *ctx)
{
	__u32 to[4] = {0, 0, bpf_htonl(0xffff), ctx->user_ip4};
	return on_connect(ctx, AF_INET, to);
}

SEC("cgroup/connect6")
int on_connect6(struct bpf_sock_addr *ctx)
{
	__u32 to[4] = {ctx->user_ip6[0], ctx->user_ip6[1], ctx->user_ip6[2], ctx->user_ip6[3]};
	return on_connect(ctx, AF_INET6, to);
}

/*
 * Counts attempts and established connections. As in the kernel's ActiveOpens, an attempt is a
 * connection's first SYN.
 */
SEC("sockops")
int on_state(struct bpf_sock_ops *ctx)
{
	__u32 op = ctx->op, before = ctx->args[0], after = ctx->args[1];
	if (op != BPF_SOCK_OPS_TCP_CONNECT_CB && op != BPF_SOCK_OPS_STATE_CB)
		return ALLOW;
	struct bpf_sock *sk = ctx->sk;
	__u64 *id = sk ? bpf_sk_storage_get(&owners, sk, 0, 0) : 0;
	struct client *c = id ? bpf_map_lookup_elem(&clients, id) : 0;
	if (!c)
		return ALLOW;
	/* A relaxed add is the only atomic operation that the arm64 JIT has before Linux 5.18. */
	if (op == BPF_SOCK_OPS_TCP_CONNECT_CB) {
		__atomic_fetch_add(&c->attempts, 1, __ATOMIC_RELAXED);
		bpf_sock_ops_cb_flags_set(ctx, ctx->bpf_sock_ops_cb_flags | BPF_SOCK_OPS_STATE_CB_FLAG);
	} else {
		int change = (after == BPF_TCP_ESTABLISHED) - (before == BPF_TCP_ESTABLISHED);
		__atomic_fetch_add(&c->open, change, __ATOMIC_RELAXED);
	}
	return ALLOW;
}
