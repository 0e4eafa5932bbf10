// Package webui serves a live, read-only web page about the connections of brokers.
//
// A [Server] shows one [Target] at a time. One goroutine samples the target's [Source], keeps a bounded history and
// publishes each result. All browsers are served from the latest result. A broker that stops responding keeps its last
// values, marked as stale.
//
// The server listens only on loopback and requires a secret token in the URL. The page loads nothing from other sites,
// and never changes a broker.
package webui
