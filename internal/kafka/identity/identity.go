// Package identity determines from an ApiVersions response whether a broker is a brokerlab broker.
//
// An API key alone does not identify a request: other vendors have private APIs from key 10000, and Apache Kafka
// assigns new keys in every release. Such a broker would parse a brokerlab request as one of its own, and run it with
// the sender's permissions. Clients therefore send brokerlab's requests only if [IsBrokerlab] is true, or if the user
// has specified the API key. The package itself sends no request.
//
// Identity.java implements the same rule for Java clients.
package identity

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The marker is a tagged field of the response. Clients skip tags that they do not know, and Kafka numbers its own from 0.
const (
	markerTag   = 0x626c
	markerValue = "brokerlab"
)

// MinVersion is the first version of ApiVersions that has tagged fields, and so the marker.
const MinVersion = 3

// Mark adds brokerlab's marker to a response.
func Mark(resp *kmsg.ApiVersionsResponse) {
	resp.UnknownTags.Set(markerTag, []byte(markerValue))
}

// Lists reports whether a response has this key, whatever the broker means by it.
func Lists(resp *kmsg.ApiVersionsResponse, key int16) bool {
	return slices.ContainsFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == key })
}

// IsBrokerlab reports whether a response has the marker.
func IsBrokerlab(resp *kmsg.ApiVersionsResponse) bool {
	found := false
	resp.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == markerTag && string(value) == markerValue {
			found = true
		}
	})
	return found
}
