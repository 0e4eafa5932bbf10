// Package admin adds the calls that franz-go's kadm lacks: it lists and closes connections, and reads kernel counts, limits,
// waiting connections and connection timelines. [ACLs] manages ACLs as values of package acl.
//
// A call of [Client] goes to all brokers of the cluster's metadata at the same time. A broker that is unreachable or refuses
// does not fail the others: the result has the rows that came back, each with its node, and an error for each broker that
// failed. kgo sends only requests that its version table knows, so the client needs the option [Versions].
//
// Another vendor's broker may use the same API keys for its own requests. A call therefore sends its request only to a broker whose
// ApiVersions response identifies it as brokerlab's, or with a key that the caller has named: see [WithKeys] and [WithListKey].
package admin
