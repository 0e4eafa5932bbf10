package browsertest

import "strings"

// The functions of this file return names as production clusters have them. Names of one kind differ in a few characters only,
// so a page that cuts them makes them look the same.

// Topics returns dotted topic names of 60 characters.
func Topics() []string {
	return []string{
		"com.example.payments.settlement.reconciled.events.eu_west.v1",
		"com.example.payments.settlement.reconciled.events.us_east.v1",
	}
}

// Principals returns the principals of client certificates: "User:" and the whole subject.
func Principals() []string {
	return []string{
		"User:CN=reconciliation.payments.example.com,OU=Payments Platform,O=Example Corporation,L=Dublin,C=IE",
		"User:CN=reconciliation.payments.example.com,OU=Payments Platform,O=Example Corporation,L=Denver,C=US",
	}
}

// Addresses returns IPv6 addresses that have no shorter form.
func Addresses() []string {
	return []string{"fd00:1234:5678:9abc:aaaa:bbbb:cccc:ddd1", "fd00:1234:5678:9abc:aaaa:bbbb:cccc:ddd2"}
}

// ClientIDs returns client IDs that differ in their last two characters.
func ClientIDs() []string {
	return []string{"payments-reconciliation-service-production-eu", "payments-reconciliation-service-production-us"}
}

// LongName returns a name of 200 characters with no place to break a line. It is valid as a topic, group, user or client ID.
func LongName() string {
	const repeats = 20
	return strings.Repeat("settlement", repeats)
}
