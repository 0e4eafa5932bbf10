// Package admin adds the calls that franz-go's kadm lacks: it lists and closes connections, and reads kernel counts,
// limits, waiting connections and connection timelines. [ACLs] manages ACLs as values of package acl.
//
// Most methods of [Client] query all brokers in the cluster's metadata concurrently. A broker that is unreachable or
// returns an error does not fail the others: the result has the rows that were received, each with its node ID, and an
// error for each broker that failed. kgo sends only requests that are in its version table, so the kgo client needs the
// option [Versions].
//
// Another vendor's broker may use brokerlab's API keys for its own requests. A request that Apache Kafka lacks is
// therefore sent only if the broker's ApiVersions response identifies it as brokerlab's, or if the caller has set the
// key explicitly: see [WithKeys] and [WithListKey].
package admin
