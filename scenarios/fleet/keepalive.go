package fleet

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// needsKeepAlive reports whether the group's clients send keep-alive requests: KeepAlive is set, the clients can send
// requests, and they would otherwise be silent for longer than KeepAlive.
func (g *Group) needsKeepAlive() bool {
	b := g.behaviour()
	busy := b.isPeriodic() && g.Every <= g.KeepAlive
	return g.KeepAlive > 0 && b.completesSetup() && !busy
}

// keepAlive makes c send an ApiVersions request at intervals of [Group.KeepAlive], until its connection ends.
func (f *Fleet) keepAlive(c *client) {
	f.scheduler.add(time.Now().Add(c.group.KeepAlive), func() {
		if c.ping() {
			f.keepAlive(c)
		}
	})
}

// ping re-authenticates if that is due, sends ApiVersions and reports whether a response arrived. An I/O error fails
// the client. The ApiVersions request is not added to any count or histogram.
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
	c.sock.wake() // Make release check the socket, because the broker's FIN may have arrived with the response.
	return err == nil
}
