package fleet

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// needsKeepAlive reports whether the group's clients can send requests, and would otherwise be silent for longer than
// KeepAlive.
func (g *Group) needsKeepAlive() bool {
	b := g.behaviour()
	busy := b.isPeriodic() && g.Every <= g.KeepAlive
	return g.KeepAlive > 0 && b.completesSetup() && !busy
}

// keepAlive schedules an ApiVersions request for c after each [Group.KeepAlive], until its connection ends.
func (f *Fleet) keepAlive(c *client) {
	f.scheduler.add(time.Now().Add(c.group.KeepAlive), func() {
		if c.ping() {
			f.keepAlive(c)
		}
	})
}

// ping sends ApiVersions and reports whether the client is still up. The request is not added to any count or
// histogram.
func (c *client) ping() bool {
	if c.acquire(c.fleet.ctx) != nil {
		return false
	}
	defer c.release()
	if !c.reauthenticateIfDue() {
		return false
	}
	req := kmsg.NewPtrApiVersionsRequest()
	req.Version = 3
	req.ClientSoftwareName = c.group.Software
	req.ClientSoftwareVersion = c.group.SoftwareVersion
	c.beginStep()
	_, err := c.roundTrip(req)
	if err != nil && !errors.Is(err, errAbandoned) {
		c.fail(err)
	}
	c.sock.wake() // the broker's FIN may have arrived with the response
	return err == nil
}
