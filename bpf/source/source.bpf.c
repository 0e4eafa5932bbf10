// SPDX-License-Identifier: GPL-2.0 OR BSD-2-Clause

//go:build ignore

// Gives the outgoing TCP connections of each cgroup a source address of the destination's family,
// and counts them.

#include <linux/bpf.h>
#include <bpf/bpf_endian.h>
#include <bpf/bpf_helpers.h>

#define AF_INET 2
#define AF_INET6 10
#define IPPROTO_TCP 6
#define REFUSE 0
#define ALLOW 1

char LICENSE[] SEC("license") = "Dual BSD/GPL";

/* A client's address of one family, and its connections from there. */
struct origin {
	__u8 address[16]; /* IPv4 as ::ffff:a.b.c.d; all 0 if the client has none */
	__u64 attempts;
	__s64 open;
};

struct client {
	struct origin ipv4, ipv6;
};

struct owner {
	__u64 cgroup;
	__u64 is_ipv4;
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
 * The cgroup that connected a socket, and the family, from connect(2) until the socket is freed. If
 * the entry cannot be allocated, connect(2) fails.
 */
struct {
	__uint(type, BPF_MAP_TYPE_SK_STORAGE);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__type(key, int);
	__type(value, struct owner);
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
 * the connection if the thread's cgroup is not a client's, if the client has no address in the
 * family of a non-loopback destination, or if binding or recording fails. Other protocols are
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
	struct owner owner = {.cgroup = id, .is_ipv4 = is_ipv4(to)};
	const __u32 *from = (const __u32 *)(owner.is_ipv4 ? c->ipv4.address : c->ipv6.address);
	bool has_address = from[0] | from[1] | from[2] | from[3];
	if (!is_loopback(to) && (!has_address || bind_source(ctx, family, from)))
		return REFUSE;
	if (!bpf_sk_storage_get(&owners, ctx->sk, &owner, BPF_SK_STORAGE_GET_F_CREATE))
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
	struct owner *owner = sk ? bpf_sk_storage_get(&owners, sk, 0, 0) : 0;
	struct client *c = owner ? bpf_map_lookup_elem(&clients, &owner->cgroup) : 0;
	if (!c)
		return ALLOW;
	struct origin *from = owner->is_ipv4 ? &c->ipv4 : &c->ipv6;
	/* A relaxed add is the only atomic operation that the arm64 JIT has before Linux 5.18. */
	if (op == BPF_SOCK_OPS_TCP_CONNECT_CB) {
		__atomic_fetch_add(&from->attempts, 1, __ATOMIC_RELAXED);
		bpf_sock_ops_cb_flags_set(ctx, ctx->bpf_sock_ops_cb_flags | BPF_SOCK_OPS_STATE_CB_FLAG);
	} else {
		int change = (after == BPF_TCP_ESTABLISHED) - (before == BPF_TCP_ESTABLISHED);
		__atomic_fetch_add(&from->open, change, __ATOMIC_RELAXED);
	}
	return ALLOW;
}
