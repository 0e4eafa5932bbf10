// Lister lists a broker's connections for BenchmarkListing. It uses only the public API, so that it also builds in an older tree.
//
// Each input line is an address and one of list, wide or digest. The output line has the number of rows and then the nanoseconds
// of the call, or for digest a hash of both listings without the listers' own connections.
package main

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker/admin"
)

const (
	software = "lister"
	widePage = 10_000 // as connections list --wide
)

func main() {
	if err := serve(context.Background()); err != nil {
		fmt.Fprintln(os.Stderr, "lister:", err)
		os.Exit(1)
	}
}

func serve(ctx context.Context) error {
	clients := map[string]*admin.Client{}
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		addr, what, _ := strings.Cut(lines.Text(), " ")
		if clients[addr] == nil {
			cl, err := kgo.NewClient(kgo.SeedBrokers(addr), admin.Versions(), kgo.SoftwareNameAndVersion(software, "1"))
			if err != nil {
				return err
			}
			clients[addr] = admin.New(cl)
		}
		rows, result, err := answer(ctx, clients[addr], what)
		if err != nil {
			return err
		}
		fmt.Fprintln(os.Stdout, rows, result)
	}
	return lines.Err()
}

func answer(ctx context.Context, cl *admin.Client, what string) (rows int, result any, _ error) {
	start := time.Now()
	switch what {
	case "list":
		listed, err := cl.ListClientConnections(ctx, admin.ListFilter{})
		return len(listed), time.Since(start).Nanoseconds(), err
	case "wide":
		wide, err := cl.DescribeConnections(ctx, admin.DescribeFilter{PageSize: widePage})
		return len(wide), time.Since(start).Nanoseconds(), err
	case "digest":
		return digest(ctx, cl)
	}
	return 0, nil, fmt.Errorf("unknown request %q", what)
}

func digest(ctx context.Context, cl *admin.Client) (rows int, hash string, _ error) {
	listed, listErr := cl.ListClientConnections(ctx, admin.ListFilter{})
	listed = slices.DeleteFunc(listed, func(r admin.ClientConnection) bool { return r.SoftwareName == software })
	wide, wideErr := cl.DescribeConnections(ctx, admin.DescribeFilter{})
	wide = slices.DeleteFunc(wide, func(r admin.Connection) bool { return r.SoftwareName == software })
	for i := range wide {
		wide[i].IdleMillis = 0
	}
	text, err := json.Marshal([]any{listed, wide})
	return len(listed), fmt.Sprintf("%x", sha256.Sum256(text)), errors.Join(listErr, wideErr, err)
}
