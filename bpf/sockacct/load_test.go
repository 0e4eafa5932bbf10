package sockacct

import (
	"testing"

	"github.com/cilium/ebpf/asm"
	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// If the kernel refuses an optional program, the other programs are still loaded.
func TestOptionalProgramsThatAreRefusedAreLeftOut(t *testing.T) {
	testenv.NeedRoot(t)
	for _, tt := range []struct {
		broken           string
		seeding, listing bool
	}{
		{sockacctProgSeed, false, true},
		{sockacctProgList, true, false},
	} {
		t.Run(tt.broken, func(t *testing.T) {
			spec, err := loadSpec(Options{})
			if err != nil {
				t.Fatal(err)
			}
			// the verifier rejects this: R0 is not set
			spec.Programs[tt.broken].Instructions = asm.Instructions{asm.Return()}
			c := &Counter{}
			t.Cleanup(func() { closeQuietly(c) })
			if err := c.load(spec, Options{}); err != nil {
				t.Fatalf("load() = %v, want the others to load", err)
			}
			if seeding, listing := c.Seeding() == nil, c.Listing() == nil; seeding != tt.seeding || listing != tt.listing {
				t.Errorf("seeding works %v (%v), listing %v (%v), want %v and %v",
					seeding, c.Seeding(), listing, c.Listing(), tt.seeding, tt.listing)
			}
			if c.progs.OnState == nil || c.progs.OnIngress == nil || c.progs.OnEgress == nil {
				t.Error("a program that counts is missing")
			}
		})
	}
}

func TestLoadFailsIfARequiredProgramIsRefused(t *testing.T) {
	testenv.NeedRoot(t)
	spec, err := loadSpec(Options{})
	if err != nil {
		t.Fatal(err)
	}
	spec.Programs[sockacctProgOnEgress].Instructions = asm.Instructions{asm.Return()}
	c := &Counter{}
	t.Cleanup(func() { closeQuietly(c) })
	if err := c.load(spec, Options{}); err == nil {
		t.Error("load() = nil, want the verifier's refusal")
	}
}

// Linux before 6.1 refuses the whole program otherwise (check_map_prog_compatibility in kernel/bpf/verifier.c).
func TestSleepableProgramsUseOnlyPreallocatedMaps(t *testing.T) {
	spec, err := loadSpec(Options{})
	if err != nil {
		t.Fatal(err)
	}
	checked := 0
	for name, p := range spec.Programs {
		for _, ins := range p.Instructions {
			if m := spec.Maps[ins.Reference()]; m != nil && p.Flags&unix.BPF_F_SLEEPABLE != 0 {
				checked++
				if m.Flags&unix.BPF_F_NO_PREALLOC != 0 {
					t.Errorf("the sleepable program %s uses %s, which is not preallocated", name, m.Name)
				}
			}
		}
	}
	if checked == 0 {
		t.Error("no sleepable program uses a map, want reset_marks")
	}
}

func TestLoadFailsWithoutACgroup(t *testing.T) {
	testenv.NeedRoot(t)
	testenv.NoLeakedDescriptors(t)
	if c, err := Load(Options{Cgroup: t.TempDir()}); err == nil {
		closeQuietly(c)
		t.Error("Load(a folder that is no cgroup) = nil, want an error")
	}
}
