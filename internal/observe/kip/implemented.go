package kip

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// Implemented holds the KIPs that a user says a build of Apache Kafka has. The zero value has none.
type Implemented struct {
	TLSLimit bool
	CIDRACLs bool
	// ListingKey is the API key of ListClientConnections, or 0 if the build does not have KIP-1329.
	ListingKey int16
}

// ParseImplemented parses a list with commas, such as "kip-1015,kip-1329=95". It ignores case.
func ParseImplemented(text string) (Implemented, error) {
	var all Implemented
	if text == "" {
		return all, nil
	}
	for item := range strings.SplitSeq(text, ",") {
		if err := addKIP(&all, strings.TrimSpace(item)); err != nil {
			return Implemented{}, err
		}
	}
	return all, nil
}

// ErrConfigPush is the reason why no other implementation of KIP-1324 can be tested.
var ErrConfigPush = errors.New("the interface of its policy is not settled, so brokerlab cannot give Kafka one")

func addKIP(i *Implemented, item string) error {
	name, key, hasKey := strings.Cut(strings.ToLower(item), "=")
	switch {
	case name == ConfigPush:
		return fmt.Errorf("%s cannot be tested on another implementation: %w", ConfigPush, ErrConfigPush)
	case name == Listing:
		return setListingKey(i, key)
	case name == TLSLimit && !hasKey:
		i.TLSLimit = true
	case name == CIDRACLs && !hasKey:
		i.CIDRACLs = true
	default:
		return fmt.Errorf("invalid KIP %.40q (allowed: %s, %s, %s=KEY)", item, TLSLimit, CIDRACLs, Listing)
	}
	return nil
}

func setListingKey(i *Implemented, text string) error {
	// lowestKey follows the last key of Kafka 3.7, the oldest release that a lab runs.
	const lowestKey = 75
	key, err := strconv.ParseInt(text, 10, 16)
	switch {
	case text == "":
		return fmt.Errorf("%[1]s needs the apiKey of the build's ListClientConnectionsRequest.json, as in %[1]s=95", Listing)
	case err != nil || key < lowestKey:
		return fmt.Errorf("invalid API key %.40q of %s (allowed: %d to 32767)", text, Listing, lowestKey)
	case i.ListingKey != 0 && int64(i.ListingKey) != key:
		return fmt.Errorf("%s has two API keys, %d and %d", Listing, i.ListingKey, key)
	}
	i.ListingKey = int16(key)
	return nil
}

// Has reports whether the build has the KIP with this label.
func (i Implemented) Has(label string) bool {
	return map[string]bool{TLSLimit: i.TLSLimit, CIDRACLs: i.CIDRACLs, Listing: i.ListingKey != 0}[label]
}

// Labels returns the sorted labels of the build's KIPs.
func (i Implemented) Labels() []string {
	var labels []string
	for _, label := range Labels() {
		if i.Has(label) {
			labels = append(labels, label)
		}
	}
	return labels
}

// String returns the KIPs in the syntax of [ParseImplemented].
func (i Implemented) String() string {
	return strings.Replace(strings.Join(i.Labels(), ","), Listing, fmt.Sprintf("%s=%d", Listing, i.ListingKey), 1)
}
