package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker"
)

// maxVersions holds the highest version of each API that a running broker advertises, by API key.
type maxVersions map[int16]int16

// formatRange formats the range of versions of an API that the broker serves, or "none". The lowest version comes from the
// contract and not from the broker, because the broker, like Kafka, advertises Produce from version 0 but serves it
// only from version 3.
func (m maxVersions) formatRange(api *contract) string {
	highest, ok := m[api.key]
	lowest, _, _ := strings.Cut(api.versions, "-")
	highestText := strconv.Itoa(int(highest))
	switch {
	case !ok:
		return "none"
	case highestText != lowest:
		return lowest + "-" + highestText
	}
	return lowest
}

// fetchMaxVersions starts a temporary broker on the loopback interface, with the given additional KEY=VALUE properties.
// It returns the highest version of each API in the broker's ApiVersions response.
func fetchMaxVersions(ctx context.Context, properties ...string) (_ maxVersions, err error) {
	properties = append(properties, "node.id=1", "listeners=PLAINTEXT://127.0.0.1:0", "kernel.accounting=off", "client.config.policy.class.name=log")
	const strict = true
	cfg, err := broker.LoadConfig("", properties, strict) //nolint:contextcheck // LoadConfig takes no context, and these properties need no DNS lookup
	if err != nil {
		return nil, err
	}
	b, err := broker.New(cfg, broker.WithStart(ctx), broker.WithLog(slog.New(slog.DiscardHandler))) //nolint:contextcheck // the context is passed through WithStart
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(ctx)
	serveErr := make(chan error, 1)
	go func() { serveErr <- b.Serve(ctx) }()
	defer func() {
		stop()
		err = errors.Join(err, <-serveErr)
	}()
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr("PLAINTEXT").String()))
	if err != nil {
		return nil, err
	}
	defer client.Close()
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "reference", "1"
	resp, err := req.RequestWith(ctx, client.SeedBrokers()[0])
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		return nil, fmt.Errorf("request API versions: %w", err)
	}
	versions := maxVersions{}
	for _, k := range resp.ApiKeys {
		versions[k.ApiKey] = k.MaxVersion
	}
	return versions, nil
}

// fetchSharedEngineMaxVersions is [fetchMaxVersions] for a broker in front of a brokerlab engine.
func fetchSharedEngineMaxVersions(ctx context.Context) (versions maxVersions, err error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	ready := make(chan string, 1) // receives the engine's bootstrap address
	serveErr := make(chan error, 1)
	cfg := broker.EngineConfig{Nodes: 1, Listen: "127.0.0.1:0", Ready: func(bootstrap, _ string) { ready <- bootstrap }}
	go func() { serveErr <- broker.ServeEngine(ctx, cfg) }()
	select {
	case err = <-serveErr:
		return nil, errors.Join(err, ctx.Err())
	case address := <-ready:
		versions, err = fetchMaxVersions(ctx, "engine.bootstrap.servers="+address)
		stop()
		return versions, errors.Join(err, <-serveErr)
	}
}
