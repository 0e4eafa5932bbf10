//go:build linux

// Package source sets the source address for programs that cannot bind one, and counts their TCP connections in the
// kernel.
//
// [Attach] takes an empty cgroup and creates a threaded cgroup below it for each client. [Clients.Join] moves a
// thread into a client's cgroup. That thread, and every thread that it starts later, then makes its TCP connections
// from the client's address of the destination's family. Its connect(2) fails with EPERM if the client has no such
// address, or if the socket cannot be bound. Loopback destinations are exempt: either family is allowed, and the
// kernel chooses the source address.
//
// A thread that is in the parent cgroup, and not in a client's, gets EPERM for every TCP connect(2). UDP is not
// affected.
package source

//go:generate go tool bpf2go -cc clang-22 -strip llvm-strip-22 -target bpfel source source.bpf.c -- -std=gnu23 -O2 -g -Wall -Werror -mcpu=v3 -I/usr/include/x86_64-linux-gnu

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/link"
	"github.com/cilium/ebpf/rlimit"
	"golang.org/x/sys/unix"
)

// Clients holds the eBPF programs and the client cgroups that [Attach] created. The clients are numbered from 0, in the
// order of their addresses. Join and Counts are safe for concurrent use.
type Clients struct {
	cgroup    string
	cgroupIDs []uint64
	objects   sourceObjects
	links     []link.Link
}

// Addresses are the source addresses of one client. It lacks a family whose address is not valid.
type Addresses struct{ IPv4, IPv6 netip.Addr }

// Counts holds the TCP connection counts of one client, by the family of the destination.
type Counts struct{ IPv4, IPv6 Count }

// Count holds the TCP connection counts of one client and family.
type Count struct {
	Attempts int // connection attempts since [Attach]
	Open     int // connections in the state ESTABLISHED
}

// Attach attaches the programs to cgroup and creates the clients. The programs stay attached until
// Close or the exit of this process. The caller must remove the cgroups.
func Attach(cgroup string, addresses []Addresses) (*Clients, error) {
	c := &Clients{cgroup: cgroup}
	err := c.load(len(addresses))
	for i := 0; err == nil && i < len(addresses); i++ {
		err = c.add(i, addresses[i])
	}
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// load loads the programs, with room for the given number of clients, and attaches them to the parent cgroup.
func (c *Clients) load(clients int) error {
	_ = rlimit.RemoveMemlock() // only kernels before 5.11 need this, so the error is ignored
	spec, err := loadSource()
	if err == nil {
		spec.Maps["clients"].MaxEntries = uint32(clients)
		err = spec.LoadAndAssign(&c.objects, nil)
	}
	if err != nil {
		return fmt.Errorf("load the eBPF programs that set the source address (see brokerlab doctor): %w", err)
	}
	for hook, program := range map[ebpf.AttachType]*ebpf.Program{
		ebpf.AttachCGroupInet4Connect: c.objects.OnConnect4,
		ebpf.AttachCGroupInet6Connect: c.objects.OnConnect6,
		ebpf.AttachCGroupSockOps:      c.objects.OnState,
	} {
		l, err := link.AttachCgroup(link.CgroupOptions{Path: c.cgroup, Attach: hook, Program: program})
		if err != nil {
			return fmt.Errorf("attach an eBPF program to %s: %w", c.cgroup, err)
		}
		c.links = append(c.links, l)
	}
	return nil
}

// add creates a client's threaded cgroup, and stores its source addresses in the "clients" map.
func (c *Clients) add(client int, addresses Addresses) error {
	dir := filepath.Join(c.cgroup, strconv.Itoa(client))
	var stat unix.Stat_t
	err := os.Mkdir(dir, 0o700)
	if err == nil {
		writeErr := os.WriteFile(filepath.Join(dir, "cgroup.type"), []byte("threaded"), 0)
		statErr := unix.Stat(dir, &stat)
		err = errors.Join(writeErr, statErr)
	}
	if err != nil {
		return fmt.Errorf("create a threaded cgroup: %w", err)
	}
	c.cgroupIDs = append(c.cgroupIDs, stat.Ino) // a cgroup's ID is its inode number
	var value sourceClient
	value.Ipv4.Address = addresses.IPv4.As16() // all 0 for an invalid address
	value.Ipv6.Address = addresses.IPv6.As16()
	return c.objects.Clients.Put(stat.Ino, &value)
}

// Join moves a thread into a client's cgroup. The thread's process must be in the cgroup that was passed to [Attach].
func (c *Clients) Join(client, thread int) error {
	threadsFile := filepath.Join(c.cgroup, strconv.Itoa(client), "cgroup.threads")
	return os.WriteFile(threadsFile, []byte(strconv.Itoa(thread)), 0)
}

// Counts returns the count of each client.
func (c *Clients) Counts() ([]Counts, error) {
	counts := make([]Counts, len(c.cgroupIDs))
	for i, id := range c.cgroupIDs {
		var value sourceClient
		if err := c.objects.Clients.Lookup(id, &value); err != nil {
			return nil, fmt.Errorf("read the kernel's count of connections: %w", err)
		}
		counts[i] = Counts{
			IPv4: Count{Attempts: int(value.Ipv4.Attempts), Open: int(value.Ipv4.Open)},
			IPv6: Count{Attempts: int(value.Ipv6.Attempts), Open: int(value.Ipv6.Open)},
		}
	}
	return counts, nil
}

// Close detaches the programs, and closes them and their maps. It may be called more than once.
func (c *Clients) Close() error {
	var err error
	for _, l := range c.links {
		err = errors.Join(err, l.Close())
	}
	c.links = nil
	return errors.Join(err, c.objects.Close())
}
