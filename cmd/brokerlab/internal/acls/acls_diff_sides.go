package acls

import (
	"context"
	"slices"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/acltools/aclimpact"
	"github.com/brokerlab/brokerlab/internal/snapshot"
)

// newSettings reports whether a flag gives settings that apply only after the change.
func (o *aclsDiffOptions) newSettings() bool {
	return o.next.Properties+o.next.KafkaVersion != "" || len(o.next.Overrides) > 0
}

// loadBoth returns the setups before and after the change.
func (o *aclsDiffOptions) loadBoth(ctx context.Context, env cli.Env, args []string) (s aclimpact.Sides, err error) {
	old := 1 // the number of arguments for BEFORE
	if o.Servers != "" || o.base != "" {
		old = 0
	}
	hasBothSides := len(args) == old+1 || (len(args) == old && o.newSettings())
	switch {
	case len(o.files) > 0, !hasBothSides:
		return s, cli.Usage("nothing to compare: give two files or directories, one with --base REF or --bootstrap-server host:port, " +
			"or one set of ACLs with --upgrade, --new-set or --new-properties")
	case slices.Equal(args, []string{"-", "-"}):
		return s, cli.Usage("only one of the two files can be standard input")
	}
	o.files = args[:old]
	o.next.Files = args[old:]
	review, err := o.loadReview(ctx, env, o.next)
	if err != nil {
		return s, err
	}
	s = aclimpact.Sides(*review)
	hasACLs := len(s.Before.ACLs)+len(s.After.ACLs)+len(s.Before.Unread)+len(s.After.Unread) > 0
	mayBeEmpty := o.Servers != "" && len(o.connections) == 0
	if !hasACLs && !mayBeEmpty && len(s.Settings()) == 0 {
		return s, errNothingCompared
	}
	return s, nil
}

// doubts says why an input of clients without losses does not show that the change is safe. controller is whether it has one.
func (o *aclsDiffOptions) doubts(ctx context.Context, env cli.Env, s aclimpact.Sides, input snapshot.Coverage, controller bool) ([]string, error) {
	all := s.Unproven()
	for _, setting := range s.Settings() {
		if !setting.Evaluated || s.Open() == [2]bool{false, true} {
			all = append(all, setting.String()+": diff without --connections and --log shows who is affected")
		}
	}
	if o.Servers == "" {
		if text := aclimpact.NoController(s.Policies()); text != "" && !controller {
			all = append(all, text)
		}
		return all, nil
	}
	cl, err := o.Open(env)
	if err != nil {
		return nil, err
	}
	defer cl.Kgo.Close()
	err = cl.Call(ctx, func(ctx context.Context) error {
		gaps, failed := aclimpact.Uncovered(ctx, cl.Kgo, input)
		all = append(all, gaps...)
		return failed
	})
	return all, err
}
