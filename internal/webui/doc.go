// Package webui serves a live, read-only page about the connections of brokers.
//
// A [Server] shows one [Target] at a time. One goroutine samples the target's [Source], keeps a bounded history and publishes each
// result; all browsers are served from the latest. A broker that stops responding keeps its last values, marked as stale.
//
// The server listens only on loopback, needs the token in its URL, and loads nothing from elsewhere. It never changes a broker.
package webui
