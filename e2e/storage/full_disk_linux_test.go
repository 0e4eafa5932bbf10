package storage

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// Each kind of write is repeated on a full disk until it fails. The client then sends it again with room on the disk, and
// writes more. After a kill, or a stop on a disk that is full again, everything that was acknowledged must be there.
func TestWhatIsAcknowledgedSurvivesAFullDisk(t *testing.T) {
	harness.NeedRoot(t)
	seeds, _ := harness.SeedPlan{Short: []uint64{1}, Long: 5, Full: 100}.Seeds(t)
	for _, seed := range seeds {
		for _, m := range []mode{embedded, shared} {
			for i, kind := range writeKinds(m) {
				t.Run(fmt.Sprintf("%d/%s/%s", seed, m, kind.name), func(t *testing.T) {
					if !kind.short {
						kit.Long(t, "by default, only one write to each log meets the full disk")
					}
					newDiskTest(t, m, rand.New(rand.NewPCG(seed, uint64(i)))).run(kind)
				})
			}
		}
	}
}

func TestAFirstStartOnAFullDiskFailsAndALaterOneWorks(t *testing.T) {
	harness.NeedRoot(t)
	for _, m := range []mode{embedded, shared} {
		for sparePages := range 24 {
			t.Run(fmt.Sprintf("%s/%d", m, sparePages), func(t *testing.T) {
				if sparePages != 2 {
					kit.Long(t, "each number of free pages lets another write of the start fail")
				}
				d := newDiskTest(t, m, rand.New(rand.NewPCG(1, 0)))
				d.disk.fill(sparePages)
				d.startStoreOrFail()
				d.disk.free()
				d.start()
				d.commitOffset()
				d.createACL()
				d.store.stop(t, syscall.SIGKILL)
				d.start()
				d.check()
			})
		}
	}
}

// disk is a small tmpfs.
type disk struct {
	t   *testing.T
	dir string
}

func newDisk(t *testing.T) disk {
	t.Helper()
	dir := t.TempDir()
	harness.Must(t, unix.Mount("brokerlab-test", dir, "tmpfs", 0, "size=8m,huge=never"))
	t.Cleanup(func() { harness.Must(t, unix.Unmount(dir, unix.MNT_DETACH)) })
	return disk{t, dir}
}

// fill takes all free space but sparePages. A file can still grow to the end of its last page.
func (d disk) fill(sparePages int) {
	f, err := os.Create(filepath.Join(d.dir, "filler"))
	harness.Must(d.t, err)
	defer f.Close()
	kit.Eventually(d.t, "the disk is full", func() bool { // a write in the background can take some of the space first
		var space unix.Statfs_t
		harness.Must(d.t, unix.Statfs(d.dir, &space))
		return unix.Fallocate(int(f.Fd()), 0, 0, (int64(space.Bavail)-int64(sparePages))*space.Bsize) == nil
	})
}

func (d disk) free() { harness.Must(d.t, os.RemoveAll(filepath.Join(d.dir, "filler"))) }

// diskTest is a cluster on a [disk], and what it has acknowledged.
type diskTest struct {
	*cluster

	mode   mode
	store  *process // the broker or the engine
	disk   disk
	random *rand.Rand
	conn   conn

	fillsDisk bool // whether [diskTest.write] fills the disk
	failures  int  // the writes that were not acknowledged, and the exits that they caused
	names     int
	expected  map[string]expectation
}

// expectation is an acknowledged value, and the function that reads it back.
type expectation struct {
	want string
	read func() string
}

func newDiskTest(t *testing.T, m mode, random *rand.Rand) *diskTest {
	t.Helper()
	d := &diskTest{mode: m, disk: newDisk(t), random: random, expected: map[string]expectation{}}
	d.cluster = newCluster(t, m, filepath.Join(d.disk.dir, "data"), nil, []string{
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
		"client.config.policy.class.name=store",
	})
	d.store = d.processes[0]
	if m == shared { // a heartbeat is a write too, and would stop the engine at a moment that no seed fixes
		broker := d.processes[1]
		broker.args = append(broker.args, overrides([]string{"broker.heartbeat.interval.ms=600000", "broker.session.timeout.ms=1800000"})...)
	}
	d.conn = conn{address: d.brokerAddress}
	t.Cleanup(d.conn.close)
	return d
}

func (d *diskTest) run(kind writeKind) {
	const maxWrites = 300
	d.start()
	d.fillsDisk = true
	for writes := 0; d.failures == 0; writes++ {
		if writes == maxWrites {
			d.t.Fatalf("none of %d writes failed on the full disk", writes)
		}
		kind.write(d)
	}
	d.fillsDisk = false
	kind.write(d)
	for range 3 {
		harness.Pick(d.random, writeKinds(d.mode)...).write(d)
	}
	d.newTopic() // an engine writes a cluster config in the background, and may still be stopping for that
	d.check()

	if d.random.IntN(2) == 0 {
		d.store.stop(d.t, syscall.SIGKILL)
	} else {
		d.fillDisk()
		harness.Must(d.t, d.store.cmd.Process.Signal(syscall.SIGTERM))
		kit.Eventually(d.t, "the process has stopped", func() bool { return !d.store.running() })
		d.wantExit(0, 1)
	}
	if d.random.IntN(2) == 0 {
		d.fillDisk()
		d.startStoreOrFail()
	}
	d.disk.free()
	d.start()
	d.check()
}

func (d *diskTest) fillDisk() { d.disk.fill(harness.Pick(d.random, 0, 0, 0, 1, 1, 2, 3, 8)) }

func (d *diskTest) wantExit(statuses ...int) {
	d.t.Helper()
	if !slices.Contains(statuses, d.store.cmd.ProcessState.ExitCode()) {
		d.t.Fatalf("brokerlab %s: %v, want one of the exit statuses %v", d.store.args[0], d.store.cmd.ProcessState, statuses)
	}
}

// startStoreOrFail starts the store on a disk that may be too full for that. It must then exit.
func (d *diskTest) startStoreOrFail() {
	d.t.Helper()
	logged := len(d.store.log.String())
	d.store.start(d.t)
	ended := kit.WaitFor(settleTime, func() bool {
		return !d.store.running() || strings.Contains(d.store.log.String()[logged:], "msg=started")
	})
	if !ended {
		d.t.Fatalf("brokerlab %s has neither started nor exited after %v", d.store.args[0], settleTime)
	}
	if !d.store.running() {
		d.wantExit(map[mode]int{embedded: 2, shared: 1}[d.mode])
	}
}

// write sends the request under test, on a full disk if d.fillsDisk is set. It then continues as [diskTest.request].
func (d *diskTest) write(req kmsg.Request, accepted ...*kerr.Error) (kmsg.Response, error) {
	d.t.Helper()
	if d.fillsDisk {
		d.fillDisk()
		resp, err := d.attempt(req)
		d.disk.free()
		if err == nil {
			return resp, nil
		}
		d.failures++
		// The broker would hold a retry for the next engine. After that attempt was given up, it could still be
		// applied behind the acknowledged one.
		if d.mode == shared {
			kit.WaitFor(5*time.Second, func() bool { return !d.store.running() })
		}
	}
	return d.request(req, accepted...)
}

// request sends req until it succeeds or gets one of the accepted errors, which it returns. It starts the store again if
// that has stopped.
func (d *diskTest) request(req kmsg.Request, accepted ...*kerr.Error) (resp kmsg.Response, err error) {
	d.t.Helper()
	answered := kit.WaitFor(settleTime, func() bool {
		if !d.store.running() {
			d.wantExit(1)
			d.failures++
			d.start()
		}
		resp, err = d.attempt(req)
		return err == nil || slices.ContainsFunc(accepted, func(e *kerr.Error) bool { return errors.Is(err, e) })
	})
	if !answered {
		d.t.Fatalf("%s = %v, with room on the disk", kmsg.NameForKey(req.Key()), err)
	}
	return resp, err
}

// call returns the response to a request that must succeed.
func (d *diskTest) call(req kmsg.Request) kmsg.Response {
	d.t.Helper()
	resp, _ := d.request(req)
	return resp
}

// attempt sends req once, and returns the first error of its response. It gives up when the store exits, because a broker
// waits for its engine.
func (d *diskTest) attempt(req kmsg.Request) (kmsg.Response, error) {
	if err := d.conn.send(req); err != nil {
		return nil, err
	}
	socket, exited, answered := d.conn.socket, d.store.done, make(chan struct{})
	defer close(answered)
	go func() {
		select {
		case <-exited:
			socket.Close()
		case <-answered:
		}
	}()
	resp, err := d.conn.receive(req)
	if err != nil {
		return nil, err
	}
	return resp, firstError(resp)
}

// expect notes an acknowledged value.
func (d *diskTest) expect(key string, want any, read func() any) {
	d.expected[key] = expectation{fmt.Sprint(want), func() string { return fmt.Sprint(read()) }}
}

func (d *diskTest) check() {
	d.t.Helper()
	for _, key := range slices.Sorted(maps.Keys(d.expected)) {
		if got, want := d.expected[key].read(), d.expected[key].want; got != want {
			d.t.Fatalf("%.60s = %.200q, want %.200q as acknowledged", key, got, want)
		}
	}
}

// newName returns an unused name with at most padding more bytes. Long names reach the end of a page sooner.
func (d *diskTest) newName(padding int) string {
	d.names++
	return fmt.Sprint("n", d.names, strings.Repeat("_", d.random.IntN(padding+1)))
}
