package gates

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
)

// speedKinds are the kinds of harm, which seeds take in turn. Their number has no factor in common with 30, so each
// runs in every variant.
var speedKinds = []struct {
	name string
	draw func(*speedCase)
}{
	{"low-ip-limit", (*speedCase).drawLowAddressLimit},
	{"high-tls-limit", (*speedCase).drawHighTLSLimit},
	{"ipv6-readers", (*speedCase).drawIPv6Readers},
	{"valid-password", (*speedCase).drawValidPassword},
	{"large-records", (*speedCase).drawLargeRecords},
	{"narrow-deny", (*speedCase).drawNarrowDeny},
	{"low-tls-limit", (*speedCase).drawLowTLSLimit},
	{"high-ip-limit", (*speedCase).drawHighAddressLimit},
	{"wide-deny", (*speedCase).drawWideDeny},
	{"wrong-password", (*speedCase).drawWrongPassword},
	{"missing-allow", (*speedCase).drawMissingAllow},
}

// speedVariant says where and how the four runs of a seed take place.
type speedVariant string

const (
	variantPlain   speedVariant = "plain"
	variantKafka   speedVariant = "kafka"   // with --target kafka
	variantWorkers speedVariant = "workers" // with the clients in worker processes
	variantLoss    speedVariant = "loss"    // with 1 % loss on the slowed link
	variantReal    speedVariant = "real"    // with --real
)

// variantOf gives any 75 consecutive seeds ten pairs on Kafka, five with workers, five with loss, and two or three
// with real libraries.
func variantOf(seed uint64) speedVariant {
	switch {
	case seed%15 == 0 || seed%15 == 7:
		return variantKafka
	case seed%15 == 3:
		return variantWorkers
	case seed%15 == 11:
		return variantLoss
	case seed%30 == 13:
		return variantReal
	default:
		return variantPlain
	}
}

// speedCase is one of the four runs of a seed: the harmful file or its healthy twin, as written or slowed.
type speedCase struct {
	seed    uint64
	harmful bool
	slowed  bool
	variant speedVariant
	kind    string
	rand    *rand.Rand
	stacks  *rand.Rand // draws which groups have both address families

	subject   speedGroup // the group that the harm is aimed at
	bystander speedGroup // a group in the other subnet, which is always served

	// The kind of harm sets these fields.
	keepsOut bool     // the healthy file keeps clients of the subject out, and the harmful file fails to
	locksOut bool     // the harm leaves clients unserved, and need not cause an error in a response
	config   string   // the broker config that differs between the twins, or ""
	deny     string   // the DENY that differs between the twins, or ""
	goals    []string // conditions for until that only the healthy file reaches
	bounds   []string // conditions for assert that only the healthy file meets
	// nodeBounds are like bounds, on the broker or the kernel. They count one connection for each client.
	nodeBounds []string
	// servesSome is true if at least one client of the subject is connected or working in the healthy file.
	servesSome bool

	file gateFile
}

// newSpeedCase generates one file of a seed. No draw may depend on harmful or slowed.
func newSpeedCase(seed uint64, harmful, slowed bool) *speedCase {
	kind := speedKinds[seed%uint64(len(speedKinds))]
	c := &speedCase{
		seed:       seed,
		harmful:    harmful,
		slowed:     slowed,
		variant:    variantOf(seed),
		kind:       kind.name,
		rand:       rand.New(rand.NewPCG(seed, 2)),
		stacks:     rand.New(rand.NewPCG(seed, 3)),
		servesSome: true,
	}
	c.file.name = fmt.Sprintf("speed%d-%s-%s", seed, c.either("harmful", "healthy"), c.speed())
	c.bystander = c.drawGroup("billing", speedOffice, "bob", gateClients)
	kind.draw(c)
	c.addSubnetsAndClients()
	c.addSteps()
	return c
}

// either returns the first value in the harmful file, and the second in its twin.
func (c *speedCase) either(harmful, healthy string) string {
	if c.harmful {
		return harmful
	}
	return healthy
}

// oneIn returns true in one of n draws.
func (c *speedCase) oneIn(n int) bool { return c.rand.IntN(n) == 0 }

func (c *speedCase) speed() string {
	if c.slowed {
		return "slowed"
	}
	return "fast"
}

// flags returns the flags of the run.
func (c *speedCase) flags() []string {
	flags := []string{"--seed", strconv.FormatUint(c.seed, 10)}
	switch c.variant {
	case variantKafka:
		return append(flags, "--target", "kafka")
	case variantReal:
		return append(flags, "--real")
	default:
		return flags
	}
}

// startsJVM reports whether the run starts Kafka or a Java client.
func (c *speedCase) startsJVM() bool {
	hasJava := slices.ContainsFunc(c.groups(), func(g *speedGroup) bool { return g.client.isJava() })
	return c.variant == variantKafka || c.variant == variantReal && hasJava
}
