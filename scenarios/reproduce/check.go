package reproduce

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/internal/kafkaversion"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// Outcome is what came of a cell.
type Outcome string

// The outcomes.
const (
	Kept     Outcome = "kept"     // seen as expected
	Mismatch Outcome = "mismatch" // seen otherwise, or the rule that was named does not decide
	Unproven Outcome = "unproven" // nothing that may be asked shows it
	Failed   Outcome = "failed"   // it could not be asked
)

// Result is one cell: one principal, address, resource and operation.
type Result struct {
	Principal string     `json:"principal"`
	From      netip.Addr `json:"from"`
	Listener  string     `json:"listener,omitempty"`
	Resource  string     `json:"resource"`
	Operation string     `json:"operation"`
	Expected  string     `json:"expected"`       // allow or deny
	Seen      string     `json:"seen,omitempty"` // allow or deny; "" when it was not seen
	Rule      string     `json:"rule"`           // what decides by the rules
	Outcome   Outcome    `json:"outcome"`
	Why       string     `json:"why,omitempty"`     // of every outcome but kept
	Request   string     `json:"request,omitempty"` // what was asked
	Line      int        `json:"line,omitempty"`    // in the lab file, or in File
	File      string     `json:"file,omitempty"`    // the path of expect-file, for a decision from there

	Started time.Time     `json:"-"`
	Took    time.Duration `json:"-"`

	query  acl.Query
	policy *policy // that Rule comes from
}

// String is the cell in one line.
func (r *Result) String() string {
	return fmt.Sprintf("%s %s on %s from %s", r.Principal, r.Operation, r.Resource, r.From)
}

// CheckLab opens the file and calls [Book.CheckLab].
//
// Deprecated: Use [Open] and [Book.CheckLab].
func CheckLab(ctx context.Context, lab *netlab.Lab, file *topology.Lab, progress func(done, of int)) ([]Result, error) {
	book, err := Open(file)
	if err != nil {
		return nil, err
	}
	return book.CheckLab(ctx, lab, progress)
}

// DecidedBy is Rule for people: an ACL has its place instead of its number, as brokerlab acls lint prints it.
func (r *Result) DecidedBy() string {
	if p := r.policy; p != nil {
		if b := p.reason(r.query).Deciding; b != nil && p.number[*b] > 0 {
			return p.entries[p.number[*b]-1].Text()
		}
	}
	return r.Rule
}

// CheckLab asks every cell of the file in a lab that is up and was given its rules ([Seed]). progress, unless nil, is told how
// many cells are done, of how many.
func (b *Book) CheckLab(ctx context.Context, lab *netlab.Lab, progress func(done, of int)) ([]Result, error) {
	broker, err := lab.Node(b.Node.Name)
	if err != nil {
		return nil, err
	}
	p := newLabPlace(lab, broker, b.listeners)
	release, _, _ := strings.Cut(b.Node.Version, "-")
	if version, wrong := kafkaversion.ForFiles(release, nil); wrong == nil {
		b.observeVersion(version)
	}
	return b.check(ctx, p, progress)
}

// Cluster is a cluster that is not a lab, and who asks it.
type Cluster struct {
	Servers   []string // host:port
	Config    *admin.ClientConfig
	Principal string // whom the cluster takes the client for
}

// CheckCluster opens the file and calls [Book.CheckCluster].
//
// Deprecated: Use [Open] and [Book.CheckCluster].
func CheckCluster(ctx context.Context, c Cluster, file *topology.Lab, progress func(done, of int)) ([]Result, error) {
	book, err := Open(file)
	if err != nil {
		return nil, err
	}
	return book.CheckCluster(ctx, c, progress)
}

// CheckCluster asks those cells of the file that are about the client's own principal and an address like this machine's. It
// asks nothing that changes anything.
func (b *Book) CheckCluster(ctx context.Context, c Cluster, progress func(done, of int)) ([]Result, error) {
	self, err := localAddress(ctx, c.Servers, c.Config.Options)
	if err != nil {
		return nil, err
	}
	p := &clusterPlace{options: append(slices.Clone(c.Config.Options), kgo.SeedBrokers(c.Servers...)), principal: c.Principal, self: self}
	for _, one := range b.acls {
		if one.Principal == c.Principal || one.Principal == acl.Everybody {
			p.hosts = append(p.hosts, one.Host)
		}
	}
	if err := b.observeCluster(ctx, p, strings.Join(c.Servers, ",")); err != nil {
		return nil, err
	}
	return b.check(ctx, p, progress)
}

// parallel is how many seats ask at the same time.
const parallel = 8

// check asks all cells, those of one principal and address one after another.
func (b *Book) check(ctx context.Context, p place, progress func(done, of int)) ([]Result, error) {
	first, total := make([]int, len(b.Rows)), 0 // the index of each row's first result
	for i := range b.Rows {
		first[i] = total
		total += len(b.Rows[i].Cells)
	}
	if total == 0 {
		return nil, errors.New("the lab file has no expected decisions: add the key expect")
	}
	results := make([]Result, total)
	var done atomic.Int64
	queue := make(chan []int)
	var workers sync.WaitGroup
	for range parallel {
		workers.Go(func() {
			for rows := range queue {
				s := sit(p, &b.Rows[rows[0]])
				for _, i := range rows {
					b.askRow(ctx, p, s, i, results[first[i]:])
					if n := done.Add(int64(len(b.Rows[i].Cells))); progress != nil {
						progress(int(n), total)
					}
				}
				s.close()
			}
		})
	}
	for _, rows := range b.bySeat() {
		if ctx.Err() == nil {
			queue <- rows
		}
	}
	close(queue)
	workers.Wait()
	if err := context.Cause(ctx); err != nil {
		return nil, err
	}
	return results, nil
}

// bySeat gives the rows of each principal, address and listener, in the order of the file.
func (b *Book) bySeat() [][]int {
	type key struct {
		principal, listener string
		from                netip.Addr
	}
	number := map[key]int{}
	var all [][]int
	for i := range b.Rows {
		r := &b.Rows[i]
		k := key{r.Principal, r.Listener, r.From}
		n, ok := number[k]
		if !ok {
			n = len(all)
			number[k], all = n, append(all, nil)
		}
		all[n] = append(all[n], i)
	}
	return all
}

// sit takes a seat, or one at which nothing can be asked.
func sit(p place, r *Row) *seat {
	s, err := p.take(r)
	if err != nil {
		return &seat{err: err}
	}
	return s
}

// unprovenError says why a cell cannot be proven.
type unprovenError string

func (e unprovenError) Error() string { return string(e) }

func (b *Book) askRow(ctx context.Context, p place, s *seat, i int, results []Result) {
	row := &b.Rows[i]
	for k, cell := range row.Cells {
		q := row.query(cell.Operation)
		reason := b.reason(q)
		r := Result{
			Principal: row.Principal, From: row.From, Listener: row.Listener, Resource: resourceText(row.Type, row.Name), Operation: cell.Operation.String(),
			Expected: verdict(cell.Allow), Rule: b.reasonText(reason), Line: b.Lines[i], File: b.files[i], Started: time.Now(),
			query: q, policy: b.policy,
		}
		seen, err := b.ask(ctx, p, s, q, cell.Allow, &r.Request)
		r.Took = time.Since(r.Started)
		var unproven unprovenError
		switch {
		case errors.As(err, &unproven):
			r.Outcome, r.Why = Unproven, string(unproven)
		case err != nil:
			r.Outcome, r.Why = Failed, err.Error()
		default:
			r.Seen = verdict(seen)
			r.Outcome, r.Why = b.judge(cell, q, seen, reason.Allowed)
		}
		results[k] = r
	}
}

// judge compares what was seen with what is expected, and says whose fault a difference is.
func (b *Book) judge(cell Expected, q acl.Query, seen, byRules bool) (Outcome, string) {
	switch {
	case seen != cell.Allow && seen == byRules:
		return Mismatch, "the ACLs " + verdict(seen) + " it too, so the expectation and the ACLs disagree"
	case seen != cell.Allow:
		return Mismatch, "the ACLs " + verdict(byRules) + " it, but the broker does not"
	case cell.Rule > 0 && !b.decides(cell.Rule, q):
		return Mismatch, fmt.Sprintf("ACL %d does not decide", cell.Rule)
	}
	return Kept, ""
}

func verdict(allow bool) string {
	if allow {
		return "allow"
	}
	return "deny"
}

// ask finds out whether the broker allows an operation: by a request that needs it alone, or by the field in which the broker
// says what is authorized. how is what was asked.
func (b *Book) ask(ctx context.Context, p place, s *seat, q acl.Query, expected bool, how *string) (bool, error) {
	if s.err != nil {
		return false, s.err
	}
	one, obscured := probeOf(q.Type, q.Name, q.Operation, p.node()), b.obscured(q)
	bypass := b.bypassedBy(q, obscured)
	var unsent string // why the request cannot be sent
	switch {
	case q.Type == acl.Cluster && q.Operation == acl.Delete:
		return false, unprovenError("only deleting a topic would show it, and brokers do not report it as an authorized operation")
	case !hasProbe(q), bypass != "" && q.Operation == acl.Delete: // check deletes no topic
		unsent = "check has no request for it"
	case !p.changes() && (!harmless(q.Type, q.Operation) || q.Type == acl.Cluster && q.Operation == acl.DescribeConfigs):
		unsent = "a request for it could change the cluster"
	}
	if bypass != "" && (!expected || unsent != "") {
		return false, unprovenError(bypass)
	}
	if unsent != "" || bypass == "" && obscured != "" {
		bits, told, err := s.authorized(ctx, q.Type, q.Name)
		switch {
		case err != nil:
			return false, err
		case told:
			*how = "authorized operations"
			return bits&(1<<q.Operation) != 0, nil
		case unsent != "":
			return false, unprovenError(unsent + ", and the broker returned no authorized operations (it does so only for topics, groups and the cluster, with DESCRIBE)")
		}
	}
	*how = one.name
	resp, err := s.ask(ctx, one.request)
	if err != nil {
		return false, fmt.Errorf("%s: %w", one.name, err)
	}
	return one.decision(resp)
}
