package clients

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// primary is the pair whose troubles the page tells in full.
func primary() pair { return pair{"SASL_PLAINTEXT", "IPv4"} }

// page prints docs/clients.md.
func (r *results) page() string {
	p := &printer{}
	p.text("# Client compatibility")
	p.text("This page records what real Kafka clients can do with a standalone brokerlab broker, and how they react to limits, restarts " +
		"and denied requests. `make clients` generates it by running every client over every security protocol and IP version. " +
		"A client that cannot be installed keeps its earlier results. `make test-more` and `make test-long` check a subset. " +
		"The test programs are in `e2e/clients/programs`.")
	p.text("Every combination that fails here was also run against Apache Kafka %s. \"Also with Kafka\" means that it fails there too, "+
		"so the cause is in the client. To repeat the comparison, run `go test ./e2e/clients -kafka -only CLIENT`.", kafkaVersion)
	r.operations(p)
	r.pairs(p)
	backlogs(p)
	r.survivors(p)
	for _, c := range r.Clients {
		c.section(p, r.kafka)
	}
	return strings.TrimRight(p.b.String(), "\n") + "\n"
}

type printer struct{ b strings.Builder }

func (p *printer) blank() { p.b.WriteString("\n") }

// text prints a paragraph or a heading.
func (p *printer) text(format string, args ...any) {
	p.wrap("", "", fmt.Sprintf(format, args...))
	p.blank()
}

// item prints an item of a list.
func (p *printer) item(format string, args ...any) { p.wrap("- ", "  ", fmt.Sprintf(format, args...)) }

// wrap prints text in lines of at most 120 columns. The first line starts with first, the others with indent.
func (p *printer) wrap(first, indent, text string) {
	const width = 120
	line, space := first, ""
	for word := range strings.FieldsSeq(text) {
		if len([]rune(line+space+word)) > width {
			p.b.WriteString(line + "\n")
			line, space = indent, ""
		}
		line, space = line+space+word, " "
	}
	p.b.WriteString(line + "\n")
}

// row prints a row of a table.
func (p *printer) row(cells ...string) { p.b.WriteString("| " + strings.Join(cells, " | ") + " |\n") }

// head prints the head of a table.
func (p *printer) head(cells ...string) {
	p.row(cells...)
	p.b.WriteString(strings.Repeat("|---", len(cells)) + "|\n")
}

// operations prints which client can do what.
func (r *results) operations(p *printer) {
	p.text("## Operations")
	p.head("client", "version", "metadata", "admin", "produce", "idempotent", "transactions", "group", "CIDR ACL", "software name")
	for _, c := range r.Clients {
		cells := []string{c.Client, c.Version}
		for _, op := range operations() {
			cells = append(cells, c.word(op))
			if op == "produce" {
				cells = append(cells, yes(c.Idempotent))
			}
		}
		says := "none"
		if c.Software != "" {
			says = "`" + c.Software + "`"
		}
		p.row(append(cells, says)...)
	}
	p.blank()
	p.item("**admin** creates, describes and deletes a topic. Kafka's tools also manage configs, ACLs and groups.")
	p.item("**group** consumes committed records as a member of a consumer group.")
	p.item("**CIDR ACL** produces to two topics. One denies the client's own range (127.0.0.0/8 or ::1/128) and must return an error. " +
		"The other denies the range of the other IP version and must accept the records.")
	p.item("**software name** is the name and version that the client sends in ApiVersions (KIP-511).")
	p.item("\"–\" means that the client lacks the feature. \"some\" means that it fails over some protocols or IP versions.")
	p.blank()
}

func yes(is bool) string {
	if is {
		return "yes"
	}
	return "no"
}

// word tells of an operation over all pairs.
func (r *result) word(op string) string {
	works, fails := 0, 0
	for _, ops := range r.Cells {
		switch c, ok := ops[op]; {
		case !ok:
		case c.Unsupported != "":
			return "–"
		case c.Works:
			works++
		default:
			fails++
		}
	}
	switch {
	case fails == 0 && works == 0:
		return "?"
	case fails == 0:
		return "yes"
	case works == 0:
		return "no"
	}
	return "some"
}

// pairs prints which client works over which protocol and family.
func (r *results) pairs(p *printer) {
	p.text("## Protocols and IP versions")
	head := []string{"client"}
	for _, x := range pairs() {
		name := x.protocol + " " + x.family
		if strings.HasPrefix(x.protocol, "SASL") {
			name += ", " + x.mechanism()
		}
		head = append(head, name)
	}
	p.head(head...)
	for _, c := range r.Clients {
		cells := []string{c.Client}
		for _, x := range pairs() {
			works, all := c.over(x)
			switch {
			case all == 0:
				cells = append(cells, "?")
			case works == all:
				cells = append(cells, "yes")
			case works == 0 && r.kafka.refuses(c.Client, x):
				cells = append(cells, "fails, also with Kafka")
			case works == 0:
				cells = append(cells, "fails")
			default:
				cells = append(cells, fmt.Sprintf("%d of %d", works, all))
			}
		}
		p.row(cells...)
	}
	p.blank()
	p.text("The bootstrap address is `127.0.0.1:port` or `[::1]:port`. Over SSL and IPv4 the client presents a certificate.")
}

// over counts the operations that a client has, and those that work over a pair.
func (r *result) over(x pair) (works, all int) {
	for _, c := range r.Cells[x.String()] {
		if c.Unsupported != "" {
			continue
		}
		all++
		if c.Works {
			works++
		}
	}
	return works, all
}

// troubles are what a client is put through, in this order, with the words of the page.
func troubles() [][2]string {
	return [][2]string{
		{"slot", "Listener is full (`max.connections`)"},
		{"reauth", "SASL session expires (`connections.max.reauth.ms`)"},
		{"idle", "Idle timeout (`connections.max.idle.ms`)"},
		{"evicted", "Connections are evicted (`max.connections` lowered)"},
		{"restart", "Broker restarts"},
		{"eof", "Broker is killed, then closes new connections (`max.connections.per.ip`)"},
	}
}

// survivors prints which client goes on after which trouble.
func (r *results) survivors(p *printer) {
	p.text("## Recovery")
	p.text("A producer and a group consumer exchange records in a loop during each of these events.")
	head := []string{"client"}
	for _, t := range troubles() {
		head = append(head, t[1])
	}
	p.head(head...)
	for _, c := range r.Clients {
		cells := []string{c.Client}
		for _, t := range troubles() {
			works, all, again := 0, 0, 0
			for _, seen := range c.Troubles {
				if s, ok := seen[t[0]]; ok {
					all++
					if s.Works {
						works++
					}
					again += s.Times
				}
			}
			word := "recovers"
			switch {
			case all == 0:
				word = "?"
			case works == 0:
				word = "does not recover"
			case works < all:
				word = fmt.Sprintf("recovers over %d of %d protocols", works, all)
			case t[0] == "reauth" && again > 0:
				word = "re-authenticates"
			case t[0] == "reauth":
				word = "reconnects"
			}
			cells = append(cells, word)
		}
		p.row(cells...)
	}
	p.blank()
	p.text("The sections below give the details for each client, with recovery measured over SASL_PLAINTEXT and IPv4. " +
		"Times are ranges because they depend on the machine. In quoted errors, PORT, TIME and N replace values that vary.")
}

// section prints all that is known of a client.
func (r *result) section(p *printer, kafka cellsOfKafka) {
	p.text("## %s", r.Client)
	p.text("%s, `%s` %s.", capital(r.Language), r.Library, r.Version)
	p.item("Connections opened per operation: %s. A producer and a group consumer together keep %d open.", r.opens(), r.AtOnce)
	p.item("Bootstrap `[::1]:port`: %s", r.brackets())
	for _, op := range operations() {
		if why := r.unsupported(op); why != "" {
			p.item("%s not supported: %s.", operationName(op), why)
		}
	}
	r.remarks(p, kafka)
	p.blank()
	p.head("event", "client behaviour")
	for _, t := range troubles() {
		for _, x := range pairs() {
			switch seen, ok := r.Troubles[x.String()][t[0]]; {
			case ok && x == primary():
				p.row(t[1], seen.words(t[0]))
			case ok && !seen.Works:
				p.row(t[1]+", over "+x.String(), seen.words(t[0]))
			}
		}
	}
	for _, t := range refusals() {
		if seen, ok := r.Refusals[t[0]]; ok {
			p.row(t[1], seen.words())
		}
	}
	p.blank()
}

// remarks prints the operations that failed or had a notable result. A remark that several pairs share is printed once.
func (r *result) remarks(p *printer, kafka cellsOfKafka) {
	var order []remark
	over := map[remark][]string{}
	for _, x := range pairs() {
		for _, one := range r.remarksOver(kafka, x) {
			if over[one] == nil {
				order = append(order, one)
			}
			over[one] = append(over[one], x.String())
		}
	}
	for _, one := range order {
		where := strings.Join(over[one], ", ")
		if len(over[one]) == len(pairs()) {
			where = "every protocol"
		}
		p.item("%s over %s%s", one.subject, where, one.result)
	}
}

// remark is a sentence about an operation, without the pairs that it applies to.
type remark struct{ subject, result string }

func (r *result) remarksOver(kafka cellsOfKafka, x pair) []remark {
	failure := func(said string, ops ...string) string {
		if kafka.refuses(r.Client, x, ops...) {
			return ", also with Kafka: " + quote(said)
		}
		return ": " + quote(said)
	}
	if works, all := r.over(x); works == 0 && all > 0 {
		return []remark{{"Every operation fails", failure(r.Cells[x.String()]["metadata"].Said)}}
	}
	var found []remark
	for _, op := range operations() {
		switch c := r.Cells[x.String()][op]; {
		case c.Said == "":
		case c.Works:
			found = append(found, remark{operationName(op), ": " + quote(c.Said)})
		default:
			found = append(found, remark{operationName(op) + " fails", failure(c.Said, op)})
		}
	}
	return found
}

// operationName is the name of an operation on the page.
func operationName(op string) string {
	return cmp.Or(map[string]string{"transact": "Transactions", "refused": "CIDR ACL"}[op], capital(op))
}

func (r *result) unsupported(op string) string {
	for _, ops := range r.Cells {
		if c := ops[op]; c.Unsupported != "" {
			return c.Unsupported
		}
	}
	return ""
}

// opens tells how many connections each operation takes.
func (r *result) opens() string {
	var parts []string
	for _, op := range operations() {
		if n, ok := r.Opens[op]; ok {
			parts = append(parts, fmt.Sprintf("%s %d", op, n))
		}
	}
	return strings.Join(parts, ", ")
}

// brackets tells whether an IPv6 bootstrap in brackets works, and otherwise over which protocols it does not.
func (r *result) brackets() string {
	var works, fails []string
	for _, x := range pairs() {
		if c, ok := r.Cells[x.String()]["metadata"]; ok && x.family == "IPv6" {
			if c.Works {
				works = append(works, x.protocol)
			} else {
				fails = append(fails, x.protocol)
			}
		}
	}
	switch {
	case len(works)+len(fails) == 0:
		return "not tested."
	case len(fails) == 0:
		return "works."
	case len(works) == 0:
		return "fails over " + strings.Join(fails, ", ") + "."
	}
	return "works over " + strings.Join(works, ", ") + "; fails over " + strings.Join(fails, ", ") + "."
}

func refusals() [][2]string {
	return [][2]string{
		{"eof", "New client is closed at accept"},
		{"write", "No WRITE on the topic"},
		{"read", "No READ on the topic"},
		{"group", "No READ on the group"},
		{"password", "Wrong password"},
		{"certificate", "Untrusted broker certificate"},
	}
}

// words describes a refusal.
func (s refusal) words() string {
	text := "Fails " + roughly(s.MS)
	if s.Times > 1 {
		text += fmt.Sprintf(", after %d connection attempts", s.Times)
	}
	text += "."
	if !s.Told {
		text += " The error does not name the cause."
	}
	if s.Retriable != nil && *s.Retriable {
		text += " The error is marked retriable."
	}
	return text + " " + reported(s.Said)
}

// words describes how a client behaved during an event.
func (s trouble) words(name string) string {
	var parts []string
	switch {
	case name == "reauth" && s.Times > 0:
		parts = append(parts, fmt.Sprintf("Re-authenticates %d times in 7 s, with 3 s sessions.", s.Times))
		if s.Killed > 0 {
			parts = append(parts, fmt.Sprintf("The broker closed %d connections that were too late.", s.Killed))
		}
	case name == "reauth":
		parts = append(parts, fmt.Sprintf("Does not re-authenticate. The broker closed %d connections in 7 s, with 3 s sessions.", s.Killed))
	case name == "idle":
		parts = append(parts, fmt.Sprintf("The broker closed %d connections.", s.Times))
	case name == "eof":
		parts = append(parts, fmt.Sprintf("Connects %d times in 4 s.", s.Times))
	}
	switch {
	case !s.Works:
		parts = append(parts, "Does not recover.")
	case name != "reauth" && name != "idle":
		parts = append(parts, "Recovers "+roughly(s.ResumedMS)+".")
	case name == "idle" || s.Times == 0:
		parts = append(parts, "The client reconnects.")
	}
	if len(s.Said) == 0 {
		return strings.Join(append(parts, "No error."), " ")
	}
	parts = append(parts, reported(slices.MinFunc(s.Said, func(a, b string) int { return len(a) - len(b) })))
	if len(s.Said) > 1 {
		parts = append(parts, fmt.Sprintf("(and %d more)", len(s.Said)-1))
	}
	return strings.Join(parts, " ")
}

// stopped matches the error of a test program that stopped a command-line client at its timeout. The group is the client's output.
var stopped = regexp.MustCompile(`^timeout: (?:\w+: )?context deadline exceeded(?:; output: (.*))?$`)

// reported quotes a client's error, without what the test program added to it.
func reported(said string) string {
	switch m := stopped.FindStringSubmatch(said); {
	case m == nil:
		return "Error: " + quote(said)
	case m[1] == "":
		return "The test's timeout expires with no error from the client."
	default:
		return "The test's timeout expires. Error: " + quote(m[1])
	}
}

// roughly is the range that a duration falls in.
func roughly(ms int64) string {
	switch {
	case ms < 2500:
		return "within 2.5 s"
	case ms < 10_000:
		return "in 2.5 to 10 s"
	case ms < 25_000:
		return "in 10 to 25 s"
	}
	return "after 25 s or more"
}

// quote is a text as code, on one line.
func quote(text string) string {
	if runes := []rune(text); len(runes) > 200 {
		text = string(runes[:200]) + "…"
	}
	return "`" + strings.ReplaceAll(strings.ReplaceAll(text, "`", "'"), "|", "¦") + "`"
}

func capital(text string) string { return strings.ToUpper(text[:1]) + text[1:] }
