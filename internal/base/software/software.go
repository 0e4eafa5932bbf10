// Package software names this program and its release.
package software

// Name and Version are what `brokerlab version` prints, and what the commands send to brokers (KIP-511).
const (
	Name    = "brokerlab"
	Version = "0.11.0"
)
