// SPDX-License-Identifier: GPL-2.0 OR BSD-2-Clause
//
// Detects TLS from the first six payload bytes: 0x16, 0x03, a minor version of at most 4, a length
// of at most 0x40ff, and 0x01. That is a handshake record with a ClientHello. A Kafka request does
// not match: it begins with its length, and a length that begins with 0x1603 would be 369 MB.
//
// Bytes are matched one by one, so a ClientHello may be split anywhere. Retransmitted and reordered
// segments are placed by their offset in the stream. If the six bytes are both split and reordered,
// some are missed and the verdict is UNKNOWN.
//
// The program sees packets before TCP validates them. A client that sends segments which TCP drops,
// such as with a wrong checksum, can cause a wrong verdict, but only for its own connection.
#pragma once

#include "count.h"

#define HELLO_LEN 6

#define RECORD_HANDSHAKE    0x16
#define RECORD_MAJOR	    3
#define RECORD_MINOR_MAX    4
#define RECORD_LEN_HIGH_MAX 0x40
#define CLIENT_HELLO	    1

#define IPV6_HEADER_LEN 40
#define TCP_HEADER_READ 14 /* the TCP header's bytes up to and including the flags */
#define TCP_FLAG_SYN	0x02

/* The position of a TCP packet's payload, and the packet's ports. */
struct payload {
	__u32 off;
	__u32 len;
	__u32 seq; /* sequence number of the first payload byte */
	__u16 source_port;
	__u16 dest_port;
	__u8 ipv6;
};

/* Reports whether b is valid at this index of a TLS record that starts a ClientHello. */
static __always_inline int hello_byte_matches(__u8 index, __u8 b)
{
	switch (index) {
	case 0:
		return b == RECORD_HANDSHAKE;
	case 1:
		return b == RECORD_MAJOR;
	case 2:
		return b <= RECORD_MINOR_MAX;
	case 3:
		return b <= RECORD_LEN_HIGH_MAX;
	case 5:
		return b == CLIENT_HELLO;
	}
	return 1;
}

/*
 * Continues matching a ClientHello with the len bytes at off, and returns the verdict. *hello is
 * the number of bytes that have matched so far, and is updated.
 */
static __always_inline __u8 match_hello(struct __sk_buff *skb, __u32 off, __u32 len, __u8 *hello)
{
	for (int i = 0; i < HELLO_LEN; i++) {
		__u8 b;
		if (i >= len)
			return UNDECIDED;
		if (bpf_skb_load_bytes(skb, off + i, &b, 1))
			return UNDECIDED;
		if (!hello_byte_matches(*hello, b))
			return PLAINTEXT;
		*hello += 1;
		if (*hello >= HELLO_LEN)
			return TLS;
	}
	return UNDECIDED;
}

/*
 * Locates a packet's TCP payload. Fills p and returns 1, or returns 0 if there is no payload. IPv6
 * extension headers are not followed, so a packet that has them is treated as having no payload.
 */
static __always_inline int find_payload(struct __sk_buff *skb, struct payload *p)
{
	struct {
		__be16 source;
		__be16 dest;
		__be32 seq;
		__be32 ack;
		__u8 offset;
		__u8 flags;
	} tcp;
	__u8 version_ihl, next;
	__u32 tcp_off;

	if (bpf_skb_load_bytes(skb, 0, &version_ihl, 1))
		return 0;
	p->ipv6 = (version_ihl >> 4) != 4;
	if (p->ipv6) {
		if (bpf_skb_load_bytes(skb, 6, &next, 1) || next != IPPROTO_TCP)
			return 0;
		tcp_off = IPV6_HEADER_LEN;
	} else {
		tcp_off = (version_ihl & 0x0f) * 4;
	}
	if (bpf_skb_load_bytes(skb, tcp_off, &tcp, TCP_HEADER_READ))
		return 0;
	p->off = tcp_off + (tcp.offset >> 4) * 4;
	if (skb->len <= p->off)
		return 0;
	p->len = skb->len - p->off;
	p->seq = bpf_ntohl(tcp.seq) + (tcp.flags & TCP_FLAG_SYN ? 1 : 0);
	p->source_port = bpf_ntohs(tcp.source);
	p->dest_port = bpf_ntohs(tcp.dest);
	return 1;
}

/*
 * Matches payload that arrives during the TCP handshake against a ClientHello. The connection may
 * have no struct conn yet, so the result is saved in the "early" map.
 */
static __always_inline void save_early_hello(struct __sk_buff *skb, __u64 netns)
{
	struct payload p;
	if (!find_payload(skb, &p))
		return;
	struct early_key key = {.netns = netns,
				.remote_port = p.source_port,
				.local_port = p.dest_port,
				.seq = p.seq};
	if (p.ipv6) {
		bpf_skb_load_bytes(skb, 8, key.remote, ADDR_LEN);
		bpf_skb_load_bytes(skb, 24, key.local, ADDR_LEN);
	} else {
		__u32 addr[2];
		if (bpf_skb_load_bytes(skb, 12, addr, sizeof(addr)))
			return;
		map_ipv4(key.remote, addr[0]);
		map_ipv4(key.local, addr[1]);
	}
	struct early_hello saved = {};
	saved.verdict = match_hello(skb, p.off, p.len, &saved.hello);
	bpf_map_update_elem(&early, &key, &saved, BPF_ANY);
}

/*
 * Removes the entry that save_early_hello made for this connection's first segment, copies its
 * number of matched bytes to c, and returns its verdict. Returns UNDECIDED if there is no entry.
 */
static __always_inline __u8 take_early_hello(struct conn *c, const struct bpf_sock_ops *ctx)
{
	struct early_key key = {.netns = c->netns,
				.remote_port = c->remote_port,
				.local_port = c->local_port,
				.seq = ctx->rcv_nxt};
	__builtin_memcpy(key.remote, c->remote, ADDR_LEN);
	__builtin_memcpy(key.local, c->local, ADDR_LEN);
	struct early_hello *saved = bpf_map_lookup_elem(&early, &key);
	if (!saved)
		return UNDECIDED;
	if (saved->hello > c->hello) /* read_hello may be ahead, on another CPU */
		c->hello = saved->hello;
	__u8 verdict = saved->verdict;
	bpf_map_delete_elem(&early, &key);
	return verdict;
}

/*
 * Continues TLS detection with a packet of an undecided connection, and counts the verdict once it
 * is known.
 */
static __always_inline void read_hello(struct __sk_buff *skb, struct bpf_sock *sk, struct conn *c)
{
	struct payload p;
	if (!find_payload(skb, &p))
		return;
	struct bpf_tcp_sock *tp = bpf_tcp_sock(sk);
	if (!tp)
		return;
	__u8 hello = c->hello;
	/* The offset of this packet's first payload byte in the client's stream. */
	__s64 stream_off = (__s64)tp->bytes_received + (__s32)(p.seq - tp->rcv_nxt);
	if (stream_off > hello) {
		if (tp->bytes_received <= hello)
			return; /* out of order: the earlier bytes have not arrived yet */
		/* TCP has received bytes that this program never matched. */
		count_verdict(c, UNKNOWN);
		return;
	}
	/* Skip the bytes that were already matched, as in a retransmission. */
	__u64 matched = hello - stream_off;
	if (matched >= p.len)
		return;
	__u8 verdict = match_hello(skb, p.off + matched, p.len - matched, &hello);
	c->hello = hello;
	if (verdict)
		count_verdict(c, verdict);
}
