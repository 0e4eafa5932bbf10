//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/base/wait"
)

const (
	tlsLimit = 100
	// excessWait is how long the client above the limit must go without a handshake.
	excessWait = 2 * time.Second
	topic      = "orders"
	cidr       = "127.1.7.0/24"
)

// show starts a broker, and prints each result after it has checked it. The overrides replace the broker's configs.
func show(ctx context.Context, out io.Writer, overrides ...string) (err error) {
	ctx, stop := context.WithTimeout(ctx, 2*time.Minute)
	defer stop()
	f, err := newFixture(ctx, overrides)
	if err != nil {
		return err
	}
	served := make(chan error, 1)
	go func() { served <- f.broker.Serve(ctx) }()
	defer func() {
		stop()
		err = errors.Join(err, <-served)
	}()
	if f.operator, err = f.client(net.IPv4(127, 0, 0, 1)); err != nil {
		return err
	}
	defer f.operator.Close()

	for _, part := range []struct {
		title string
		check func(context.Context) (string, error)
	}{
		{"TLS connection limit (KIP-1015)", f.checkLimit},
		{"List of connections (KIP-1329)", f.checkListing},
		{"CIDR ACL (KIP-1276)", f.checkACL},
	} {
		result, checkErr := part.check(ctx)
		if checkErr != nil {
			return fmt.Errorf("%s: %w", part.title, checkErr)
		}
		if _, err = fmt.Fprintf(out, "✓ %s\n    %s\n", part.title, strings.ReplaceAll(result, "\n", "\n    ")); err != nil {
			return err
		}
	}
	_, err = fmt.Fprintln(out, "\nNot shown without a lab: kernel counts, IPv6 subnets, thousands of clients, config push (KIP-1324).")
	return err
}

// checkLimit fills the TLS limit. The next client must wait, and get the first slot that becomes free.
func (f *fixture) checkLimit(ctx context.Context) (string, error) {
	for i := range byte(tlsLimit) {
		conn, err := f.connectTLS(ctx, net.IPv4(127, 1, 0, i+1))
		if err != nil {
			return "", fmt.Errorf("connect client %d of %d: %w", i+1, tlsLimit, err)
		}
		f.admitted = append(f.admitted, conn)
	}
	var excess net.Conn
	done := make(chan error, 1)
	go func() {
		var err error
		excess, err = f.connectTLS(ctx, net.IPv4(127, 1, 0, tlsLimit+1))
		done <- err
	}()
	select {
	case err := <-done:
		return "", errors.Join(fmt.Errorf("client %d did not wait at max.ssl.connections=%d", tlsLimit+1, tlsLimit), err)
	case <-time.After(excessWait):
	}
	if err := f.operator.Ping(ctx); err != nil {
		return "", fmt.Errorf("connect a plaintext client at the limit: %w", err)
	}
	if err := errors.Join(f.admitted[0].Close(), <-done); err != nil {
		return "", fmt.Errorf("give a free slot to the waiting client: %w", err)
	}
	f.admitted[0] = excess
	return fmt.Sprintf("admitted with max.ssl.connections=%d: %d\n"+
		"the next TLS client waited for %v, while a plaintext client was served\n"+
		"it was admitted when another left", tlsLimit, len(f.admitted), excessWait), nil
}

// checkListing compares the broker's list with the addresses and ports of the admitted clients.
func (f *fixture) checkListing(ctx context.Context) (string, error) {
	// The broker frees the slot of a closed connection just before it removes it from the list.
	var connections []admin.ClientConnection
	_, err := wait.Poll(ctx, 5*time.Second, func() (done bool, err error) {
		connections, err = admin.New(f.operator).ListClientConnections(ctx, admin.ListFilter{Listener: new("SSL")})
		return len(connections) == len(f.admitted), err
	})
	if err != nil {
		return "", err
	}
	var listed, connected []string
	rows := [][]string{{"CLIENT", "LISTENER", "PRINCIPAL"}}
	for i := range connections {
		c := &connections[i]
		address := fmt.Sprintf("%s:%d", c.ClientAddress, c.ClientPort)
		listed = append(listed, address)
		rows = append(rows, []string{address, c.ListenerName, c.Principal})
	}
	for _, conn := range f.admitted {
		connected = append(connected, conn.LocalAddr().String())
	}
	slices.Sort(listed)
	slices.Sort(connected)
	if !slices.Equal(listed, connected) {
		return "", fmt.Errorf("the broker lists %v, but the clients are %v", listed, connected)
	}
	var text strings.Builder
	textfmt.Columns(&text, rows[:4], 0)
	fmt.Fprintf(&text, "...\nlisted: %d, with the addresses and ports of the %d TLS clients", len(listed), len(connected))
	return text.String(), nil
}

// checkACL allows a range to write, and produces from both of its ends and from their neighbours outside it.
func (f *fixture) checkACL(ctx context.Context) (string, error) {
	refused, err := admin.ACLs(f.operator).Create(ctx, acl.Binding{
		Pattern:   acl.Pattern{Type: acl.Topic, Name: topic, Kind: acl.Literal},
		Principal: "User:*", Host: cidr, Operation: acl.Write, Permission: acl.Allow,
	})
	if err = errors.Join(append(refused, err)...); err != nil {
		return "", fmt.Errorf("create the ACL: %w", err)
	}
	lines := []string{fmt.Sprintf("ALLOW WRITE on topic %s from %s", topic, cidr)}
	const written = "record written"
	denied := kerr.TopicAuthorizationFailed.Message
	for _, c := range []struct{ source, want string }{
		{"127.1.6.255", denied}, {"127.1.7.0", written}, {"127.1.7.255", written}, {"127.1.8.0", denied},
	} {
		client, err := f.client(net.ParseIP(c.source))
		if err != nil {
			return "", err
		}
		err = client.ProduceSync(ctx, &kgo.Record{Topic: topic}).FirstErr()
		client.Close()
		got := written
		if refusal, ok := errors.AsType[*kerr.Error](err); ok {
			got = refusal.Message
		} else if err != nil {
			got = err.Error()
		}
		if got != c.want {
			return "", fmt.Errorf("produce from %s: %s, want %s", c.source, got, c.want)
		}
		lines = append(lines, fmt.Sprintf("from %-12s %s", c.source+":", got))
	}
	return strings.Join(lines, "\n"), nil
}
