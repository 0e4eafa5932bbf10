package clients

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

// operations returns the operations that are tested over each transport, in the order of the page's columns.
func operations() []string {
	return []string{"metadata", "admin", "produce", "transact", "consume", "refused"}
}

// authorizationError matches the error codes TOPIC_AUTHORIZATION_FAILED (29) and GROUP_AUTHORIZATION_FAILED (30): by
// name in any library's spelling, or by number as the error's class.
var authorizationError = regexp.MustCompile(`(?i)(topic|group)[ _]?authorization|^K?Error (29|30):`)

func TestOnlyTheCodesOfDeniedAccessAreAuthorizationErrors(t *testing.T) {
	isDenial := map[string]bool{
		"KError 30: kafka server":                      true,
		"timeout: no response within 30 s":             false,
		"Timeout: consumed 29 of 50 records in time":   false,
		"Error 3: dial 127.0.0.30":                     false,
		"CLUSTER_AUTHORIZATION_FAILED: not authorized": false,
	}
	for _, c := range readResults(t).Clients {
		for _, name := range []string{"write", "read", "group"} {
			isDenial[c.Refusals[name].Said] = c.Refusals[name].Told
		}
	}
	for text, want := range isDenial {
		if got := authorizationError.MatchString(text); got != want {
			t.Errorf("authorizationError matches %q = %v, want %v", text, got, want)
		}
	}
}

// tryOperations runs each operation over tr, and stores its result in got. It also counts the connections that each
// operation opens, except for the "refused" operation. The recorded parameter holds the committed results of an earlier
// run.
func (b *broker) tryOperations(t *testing.T, c client, recorded, got *clientResult, program *program, tr transport) {
	t.Helper()
	name := strings.ToLower(strings.ReplaceAll(tr.String(), "/", "-"))
	topic := "t-" + name
	b.createTopics(topic)
	countOpened := func() int {
		return b.sumMetric("kafka_server_socket_server_metrics_connection_creation_total", `listener="`+tr.listener()+`"`)
	}
	tryOperation := func(op string, r request) *outputLine {
		r.TimeoutMS = longTimeoutMS * int64(max(1, c.timeoutFactor))
		if recorded, ok := recorded.Cells[tr.String()][op]; ok && !recorded.Works {
			r.TimeoutMS = 8000 // a short timeout is enough to confirm a known failure
		}
		before := countOpened()
		l := program.run(t, r)
		got.recordOperation(tr, op, newOperationResult(l), countOpened()-before)
		return l
	}
	tryOperation("metadata", b.newRequest(tr, "metadata", topic))
	tryOperation("admin", b.newRequest(tr, "admin", "a-"+name))
	transacted := tryOperation("transact", b.newRequest(tr, "transact", topic))
	produced := tryOperation("produce", b.newRequest(tr, "produce", topic))
	if produced.Idempotent != nil {
		got.recordIdempotent(*produced.Idempotent)
	}
	consume := b.newRequest(tr, "consume", topic)
	if transacted.Unsupported == "" {
		consume.Count *= 2 // the committed transaction has written as many records as "produce"
	}
	const notCounted = -1 // in place of the number of opened connections
	if l := tryOperation("consume", consume); l.Error == "" && l.Aborted > 0 {
		note := fmt.Sprintf("read %d records of an aborted transaction", l.Aborted)
		got.recordOperation(tr, "consume", operationResult{Works: true, Said: note}, notCounted)
	}
	got.recordOperation(tr, "refused", b.tryCIDRRanges(t, recorded, program, tr), notCounted)
}

// tryCIDRRanges has the client produce to two topics. The first topic's ACLs deny the loopback range of the client's IP
// version, so the client must report an error. The second topic's ACLs deny the range of the other IP version, so the
// write must succeed. The recorded parameter holds the committed results of an earlier run.
func (b *broker) tryCIDRRanges(t *testing.T, recorded *clientResult, program *program, tr transport) operationResult {
	t.Helper()
	ranges := map[string]string{"IPv4": "127.0.0.0/8", "IPv6": "::1/128"}
	topics := map[string]string{}
	for family, cidr := range ranges {
		topics[family] = fmt.Sprintf("not-from-%s-%s", strings.ToLower(family), strings.ToLower(tr.listener()))
		b.createTopics(topics[family])
		b.createACLs(kadm.NewACLs().Topics(topics[family]).Allow("User:*").AllowHosts("*").Operations(kadm.OpAll))
		b.createACLs(kadm.NewACLs().Topics(topics[family]).Deny("User:*").DenyHosts(cidr).Operations(kadm.OpAll))
	}
	result := operationResult{Works: true}
	for family, topic := range topics {
		r := b.newRequest(tr, "produce", topic)
		produce, ok := recorded.Cells[tr.String()]["produce"]
		var line *outputLine
		switch {
		case ok && !produce.Works:
			r.TimeoutMS = 20_000
			line = program.run(t, r)
		case family != tr.family:
			r.TimeoutMS = longTimeoutMS
			line = program.run(t, r)
		default:
			r.TimeoutMS = 20_000
			// some clients are known to report something other than an authorization error
			remark := recorded.Cells[tr.String()]["refused"].Said
			line = program.runExpectingRefusal(t, r, func(line *outputLine) bool {
				return authorizationError.MatchString(line.errorText()) || remark != "" && strings.HasSuffix(remark, normalizeError(line.errorText()))
			}, nil)
		}
		switch {
		case family != tr.family && line.Error != "":
			return operationResult{Said: "denied from outside the CIDR range: " + normalizeError(line.errorText())}
		case family == tr.family && line.Error == "":
			return operationResult{Said: "allowed from inside the denied CIDR range"}
		case family == tr.family && !authorizationError.MatchString(line.errorText()):
			result.Said = "not an authorization error: " + normalizeError(line.errorText())
		}
	}
	return result
}

// createACLs creates ACLs with literal resource patterns.
func (b *broker) createACLs(acls *kadm.ACLBuilder) {
	b.t.Helper()
	created, err := b.admin.CreateACLs(b.ctx(), acls.ResourcePatternType(kadm.ACLPatternLiteral))
	if err != nil {
		b.t.Fatalf("create ACLs: %v", err)
	}
	for _, m := range created {
		if m.Err != nil {
			b.t.Fatalf("create ACLs: %v %s", m.Err, m.ErrMessage)
		}
	}
}

// tryRefusals stores in got the errors that a client reports when it lacks permissions, has a wrong password, or does
// not trust the broker's certificate. The recorded parameter holds the committed results of an earlier run.
func (b *broker) tryRefusals(t *testing.T, recorded, got *clientResult, program *program) {
	t.Helper()
	plaintext := transport{"PLAINTEXT", "IPv4"}
	b.createTopics("refused", "open")
	b.createACLs(kadm.NewACLs().Topics("refused").Allow("User:*").AllowHosts("*").Operations(kadm.OpDescribe))
	b.createACLs(kadm.NewACLs().Groups("g-closed", "g-closed-again").Deny("User:*").DenyHosts("*").Operations(kadm.OpAll))
	tryRefusal := func(name string, r request, causePattern *regexp.Regexp, countAttempts func() int) {
		previous, ok := recorded.Refusals[name]
		before := 0
		knownToHideCause := ok && !previous.Told
		isExpected := func(l *outputLine) bool { return knownToHideCause || causePattern.MatchString(l.errorText()) }
		l := program.runExpectingRefusal(t, r, isExpected, func() { before = countAttempts() })
		got.recordRefusal(t, name, l, causePattern, countAttempts()-before)
	}
	uncounted := func() int { return 0 }

	for name, op := range map[string]string{"write": "produce", "read": "consume"} {
		r := b.newRequest(plaintext, op, "refused")
		r.TimeoutMS = 20_000
		tryRefusal(name, r, authorizationError, uncounted)
	}
	group := b.newRequest(plaintext, "consume", "open")
	group.Group, group.TimeoutMS = "g-closed", 20_000
	tryRefusal("group", group, authorizationError, uncounted)

	wrongPassword := b.newRequest(transport{"SASL_PLAINTEXT", "IPv4"}, "metadata", "")
	wrongPassword.Password, wrongPassword.TimeoutMS = "wrong", 8000
	tryRefusal("password", wrongPassword, regexp.MustCompile(`(?i)authenticat|sasl|password|credential`), func() int {
		return b.sumMetric("kafka_server_socket_server_metrics_failed_authentication_total", `listener="SASL_PLAINTEXT"`)
	})

	untrusted := b.newRequest(transport{"SSL", "IPv4"}, "metadata", "")
	untrusted.CA, untrusted.TimeoutMS = b.env.pki.UntrustedCA, 8000
	tryRefusal("certificate", untrusted, regexp.MustCompile(`(?i)certificate|ssl|tls|x509|PKIX`), func() int {
		return b.sumMetric("brokerlab_tls_handshakes_total", `listener="SSL"`, `result="failure"`)
	})
}
