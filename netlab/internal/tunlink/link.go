package tunlink

import (
	"errors"
	"hash/fnv"
	"sync"
	"time"

	"github.com/brokerlab/brokerlab/netlab/topology"
)

// The directions of a link, used as array indexes.
const (
	outbound = 0 // packets from the subnet to the router
	inbound  = 1
)

// maxPacket is the size of the read buffer. It fits any IP packet, in case a program in the lab raises the MTU.
const maxPacket = 1 << 16

// Link forwards packets between a subnet's TUN device and the router's. It is safe for concurrent use.
type Link struct {
	name       string
	start      time.Time
	devices    [2]*Device // the device that each direction reads from
	timers     [2]*timer
	goroutines sync.WaitGroup

	mu        sync.Mutex // guards the fields below
	settings  topology.Link
	changedAt time.Duration
	seed      int64
	queues    [2]delayQueue
	flows     flowTable
	closed    bool
}

// Status is a snapshot of a link's settings and counters.
type Status struct {
	Settings topology.Link
	Seed     int64
	Out, In  Counters
}

// Start returns a link that forwards packets between the two devices until [Link.Close]. Its random numbers depend on
// the seed, initially 1, and on name, so links with different names lose different packets. The link takes ownership of
// the devices, and closes them if it cannot start.
func Start(name string, subnet, router *Device, settings topology.Link) (*Link, error) {
	l := &Link{
		name:     name,
		start:    time.Now(),
		devices:  [2]*Device{outbound: subnet, inbound: router},
		settings: settings,
		flows:    flowTable{},
	}
	for direction := range l.timers {
		var err error
		if l.timers[direction], err = newTimer(); err != nil {
			return nil, errors.Join(err, l.Close())
		}
	}
	l.Seed(1)
	for direction := range l.queues {
		l.goroutines.Go(func() { l.receive(direction) })
		l.goroutines.Go(func() { l.deliver(direction) })
	}
	return l, nil
}

// now returns the time since the link started.
func (l *Link) now() time.Duration { return time.Since(l.start) }

// receive reads the packets of one direction into that direction's queue, until the device is closed or deleted. It
// drops multicast packets. It also drops the packets of connections that have timed out and, with the IdleReset
// setting, responds to them with RST.
func (l *Link) receive(direction int) {
	buffer := make([]byte, maxPacket)
	queue := &l.queues[direction]
	for {
		n, err := l.devices[direction].file.Read(buffer)
		if err != nil {
			return
		}
		header := parseHeader(buffer[:n])
		// Skip multicast, such as the kernel's own IPv6 announcements. They would consume random numbers and make the
		// loss unrepeatable.
		if header.to.Addr().IsMulticast() {
			continue
		}
		l.mu.Lock()
		now := l.now()
		wasEmpty := len(queue.packets) == 0
		if l.flows.admit(&header, direction, now, l.settings.IdleTimeout) {
			queue.push(buffer[:n], now, &l.settings)
		} else {
			queue.counters.Idle++
			if l.settings.IdleReset && header.flags&flagRST == 0 {
				l.queues[1-direction].push(header.buildReset(), now, &l.settings)
				l.schedule(1 - direction)
			}
		}
		if wasEmpty {
			l.schedule(direction)
		}
		l.mu.Unlock()
	}
}

// schedule sets a direction's timer to the due time of its first packet, if there is one. The caller holds mu.
func (l *Link) schedule(direction int) {
	if q := &l.queues[direction]; len(q.packets) > 0 && !l.closed {
		l.timers[direction].set(q.nextDue(&l.settings) - l.now())
	}
}

// deliver writes packets when they are due, until the timer is closed.
func (l *Link) deliver(direction int) {
	for l.timers[direction].wait() == nil {
		for data := l.popDue(direction); data != nil; data = l.popDue(direction) {
			// Write fails while the device is down. The packet is then lost, as it would be on a veth pair.
			_, _ = l.devices[1-direction].file.Write(data) // the device at the far end
		}
	}
}

// popDue removes and returns a direction's first packet if it is due. Otherwise it sets the timer and returns nil.
func (l *Link) popDue(direction int) []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	data := l.queues[direction].pop(l.now(), l.changedAt, &l.settings)
	if data == nil {
		l.schedule(direction)
	}
	return data
}

// Change changes the link's settings. If the result would be invalid, it returns an error and changes nothing.
func (l *Link) Change(c topology.LinkChange) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	settings, err := c.Apply(l.settings)
	if err != nil || settings == l.settings {
		return err
	}
	if settings.IdleTimeout != l.settings.IdleTimeout {
		l.flows.markExpired(l.now(), l.settings.IdleTimeout)
	}
	l.settings = settings
	l.changedAt = l.now()
	l.schedule(outbound)
	l.schedule(inbound)
	return nil
}

// Seed reseeds the random numbers for loss and jitter.
func (l *Link) Seed(seed int64) {
	nameHash := fnv.New64a()
	_, _ = nameHash.Write([]byte(l.name)) // never fails
	l.mu.Lock()
	defer l.mu.Unlock()
	l.seed = seed
	for direction := range l.queues {
		l.queues[direction].seed(uint64(seed), nameHash.Sum64()+uint64(direction))
	}
}

// Status returns the current settings and counters.
func (l *Link) Status() (Status, error) {
	l.mu.Lock()
	s := Status{l.settings, l.seed, l.queues[outbound].counters, l.queues[inbound].counters}
	l.mu.Unlock()
	var errOut, errIn error
	s.Out.NoCPU, errOut = l.devices[outbound].droppedPackets()
	s.In.NoCPU, errIn = l.devices[inbound].droppedPackets()
	return s, errors.Join(errOut, errIn)
}

// Close removes the devices and waits for the link's goroutines.
func (l *Link) Close() error {
	l.mu.Lock()
	l.closed = true // keeps schedule from setting a closed timer
	l.mu.Unlock()
	var err error
	for direction, t := range l.timers {
		if t != nil {
			err = errors.Join(err, t.file.Close())
		}
		err = errors.Join(err, l.devices[direction].Close())
	}
	l.goroutines.Wait()
	return err
}
