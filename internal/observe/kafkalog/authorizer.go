package kafkalog

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// An entry of the authorizer log is a head, a resource name and a tail:
//
//	Principal = User:a is Allowed operation = READ from host = 10.0.0.7 on resource = Topic:LITERAL:
//	orders
//	 for request = Fetch with resourceRefCount = 1 based on rule DefaultAllow
//
// The ZooKeeper authorizer names no rule, and SimpleAclAuthorizer has no tail. Heads and tails repeat, so each is parsed once.

const literalMark = ":LITERAL:"

var (
	decisionPart = regexp.MustCompile(` is (Allowed|Denied) [oO]peration = (\w{1,32}) from host = ([[:graph:]]{1,64}) on resource = (\w{1,32}):(LITERAL:|UNKNOWN:NONE|)`)
	requestPart  = regexp.MustCompile(` for request = (\w+) with resourceRefCount = \d+`)
	aclPart      = regexp.MustCompile(`^\((acl=\w+.resourceType=\w+, resourceName=\*, )?.*permissionType=\w+[\])]\)`)
	anyHostPart  = regexp.MustCompile(`, host=\*, operation=\w+, permissionType=\w+[\])]\)$`)
	loggerPart   = regexp.MustCompile(`^ \(?` + AuthorizerLogger)

	errAmbiguous = errors.New("the line can be read in two ways: a name imitates part of an entry, or two entries are joined")
	errNoRequest = errors.New("the entry names no request, as in old Kafka releases; of those, only denials of 2.0 and later are read")
)

// head is the part of an entry before the name.
type head struct {
	query    acl.Query
	allowed  bool
	anyTopic bool // the ZooKeeper authorizer's check for WRITE on any topic
	err      error
	latest   *Series // of the latest entry with this head, which saves most lookups
}

// tail is the part of a line from the first space after the head.
type tail struct {
	endOfName string // if the name has spaces
	request   string
	rule      string
	wildcard  bool
	anyHost   bool
	suffix    string // what the layout adds
	err       error
}

// readCheck counts an entry of the authorizer log.
func (r *reader) readCheck(prefix, message string) error {
	headText, rest := cutHead(message)
	name, _, _ := strings.Cut(rest, " ")
	h := r.heads.get(headText, parseHead)
	t := r.tails.get(rest[len(name):], parseTail)
	if err := cmp.Or(h.err, t.err); err != nil {
		return err
	}
	if h.allowed && t.request == "" {
		return errNoRequest
	}
	l, at, err := r.readLayout(prefix, t.suffix)
	if err != nil {
		return err
	}
	name += t.endOfName
	if h.anyTopic {
		name = AnyTopic
	}
	d := Decision{
		Query: h.query, Allowed: h.allowed, Request: t.request, Trace: l.isTrace(h.allowed),
		Rule: t.rule, Wildcard: t.wildcard, AnyHost: t.anyHost,
	}
	if h.latest == nil || h.latest.Decision != d {
		h.latest = r.seriesOf(d)
	}
	r.addCheck(h.latest, name, at)
	if d.Allowed {
		r.file.Allowed++
		r.file.periods = r.file.periods.with(at)
	} else {
		r.file.Denied++
	}
	return nil
}

// cutHead splits a message where the name starts.
func cutHead(message string) (head, rest string) {
	end := len(message)
	if i := strings.Index(message, literalMark); i >= 0 {
		end = i + len(literalMark)
	} else if at := decisionPart.FindStringIndex(message); at != nil {
		end = at[1]
	}
	return message[:end], message[end:]
}

func parseHead(text string) *head {
	decisions := decisionPart.FindAllStringSubmatch(text, 2)
	if len(decisions) > 1 || strings.Count(text, authorizerMark) > 1 || requestPart.MatchString(text) {
		return &head{err: errAmbiguous}
	}
	if len(decisions) == 0 {
		return &head{err: errCutOff}
	}
	const whole, result, operationName, host, resourceType, patternType = 0, 1, 2, 3, 4, 5
	d := decisions[0]
	principal, endsWithDecision := strings.CutSuffix(text[len(authorizerMark):], d[whole])
	client, badClient := netip.ParseAddr(d[host]) // with its zone, as Kafka compares it with the hosts of ACLs
	switch {
	case badClient != nil:
		return &head{err: fmt.Errorf("the host %q is not an IP address; if it was redacted, put any address there", d[host])}
	case !endsWithDecision || !strings.Contains(principal, ":"):
		return &head{err: errCutOff}
	case d[patternType] == "":
		return &head{err: errNoRequest}
	}
	operation, badOperation := acl.ParseOperation(d[operationName])
	kind, badKind := acl.ParseResourceType(d[resourceType])
	return &head{
		query:    acl.Query{Principal: principal, Client: client.Unmap(), Operation: operation, Type: kind},
		allowed:  d[result] == "Allowed",
		anyTopic: d[patternType] != "LITERAL:",
		err:      cmp.Or(badOperation, badKind),
	}
}

func parseTail(text string) *tail {
	requests := requestPart.FindAllStringSubmatch(text, 2)
	switch {
	case len(requests) > 1, strings.Contains(text, authorizerMark), decisionPart.MatchString(text):
		return &tail{err: errAmbiguous}
	case len(requests) == 0 && loggerPart.MatchString(text):
		return &tail{suffix: text}
	case len(requests) == 0:
		return &tail{err: errCutOff}
	}
	t := &tail{request: requests[0][1]}
	t.endOfName, t.suffix, _ = strings.Cut(text, requests[0][0])
	t.cutRule()
	return t
}

// cutRule takes the rule from the start of the suffix. A damaged one stays there, and is then refused as a layout.
func (t *tail) cutRule() {
	const lead = " based on rule "
	for _, rule := range []string{"SuperUser", "DefaultAllow", "DefaultDeny"} {
		if rest, found := strings.CutPrefix(t.suffix, lead+rule); found {
			t.rule = rule
			t.suffix = rest
			return
		}
	}
	rest, found := strings.CutPrefix(t.suffix, lead+"MatchingAcl")
	if m := aclPart.FindStringSubmatch(rest); found && m != nil {
		t.rule = "MatchingAcl"
		t.wildcard = m[1] != ""
		t.anyHost = anyHostPart.MatchString(m[0])
		t.suffix = rest[len(m[0]):]
	}
}
