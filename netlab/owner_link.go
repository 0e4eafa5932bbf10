package netlab

import (
	"errors"
	"fmt"
	"slices"

	"github.com/brokerlab/brokerlab/netlab/internal/tunlink"
)

// createTUNPair connects the calling thread's namespace, which belongs to the i-th member, to the router with two TUN
// devices in place of a veth pair. It starts forwarding packets between the devices. routerIfIndex is the interface
// index for the router's device.
func (b *memberBuilder) createTUNPair(i, routerIfIndex int, m *member) error {
	memberDevice, err := tunlink.Open(uplinkName, firstIndex)
	if err != nil {
		return fmt.Errorf("%w (a subnet with a link needs TUN devices: see brokerlab doctor; a container needs --device /dev/net/tun)", err)
	}
	var routerDevice *tunlink.Device
	err = b.router.Do(func() (err error) {
		routerDevice, err = tunlink.Open(routerLinkName(i), routerIfIndex)
		return err
	})
	if err != nil {
		return errors.Join(err, memberDevice.Close())
	}
	m.runningLink, err = tunlink.Start(m.name, memberDevice, routerDevice, *m.link)
	return err
}

// changeLinks executes an opLink request, and returns the status of the links that it selects. The lab must be built.
func (o *Owner) changeLinks(req controlRequest) ([]LinkStatus, error) {
	selected := o.members
	if req.Subnet != "" {
		i := slices.IndexFunc(selected, func(m member) bool { return m.name == req.Subnet })
		if i < 0 || selected[i].runningLink == nil {
			return nil, errors.New("the subnet started without a link: add link: {} to it in the lab file, then run lab down and lab up")
		}
		selected = selected[i : i+1]
	}
	var statuses []LinkStatus
	for i := range selected {
		link := selected[i].runningLink
		if link == nil {
			continue
		}
		if err := link.Change(req.Link); err != nil {
			return nil, err
		}
		if req.Seed != nil {
			link.Seed(*req.Seed)
		}
		status, err := link.Status()
		if err != nil {
			return nil, err
		}
		statuses = append(statuses, LinkStatus{
			selected[i].name, status.Settings, status.Seed, LinkCounters(status.Out), LinkCounters(status.In),
		})
	}
	return statuses, nil
}

// closeLinks removes the TUN devices.
func (o *Owner) closeLinks() (err error) {
	for i := range o.members {
		if link := o.members[i].runningLink; link != nil {
			err = errors.Join(err, link.Close())
		}
	}
	return err
}
