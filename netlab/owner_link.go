package netlab

import (
	"errors"
	"fmt"
	"slices"

	"github.com/brokerlab/brokerlab/netlab/internal/tunlink"
)

// tunPair connects the namespace of the calling thread, the i-th member, to the router with two TUN devices in place of a veth pair.
func (b *builder) tunPair(i, index int, m *member) error {
	near, err := tunlink.Open(uplink, firstIndex)
	if err != nil {
		return fmt.Errorf("%w (a subnet with a link needs TUN devices: see brokerlab doctor)", err)
	}
	var far *tunlink.Device
	err = b.router.Do(func() (err error) {
		far, err = tunlink.Open(routerLink(i), index)
		return err
	})
	if err != nil {
		return errors.Join(err, near.Close())
	}
	m.running, err = tunlink.Start(m.name, near, far, *m.link)
	return err
}

// changeLinks carries out an opLink request, and returns the status of the links that it names. The lab is built.
func (o *Owner) changeLinks(r request) ([]LinkStatus, error) {
	named := o.members
	if r.Subnet != "" {
		i := slices.IndexFunc(named, func(m member) bool { return m.name == r.Subnet })
		if i < 0 || named[i].running == nil {
			return nil, errors.New("the subnet started without a link: add link: {} to it in the lab file, then run lab down and lab up")
		}
		named = named[i : i+1]
	}
	var all []LinkStatus
	for i := range named {
		link := named[i].running
		if link == nil {
			continue
		}
		if err := link.Change(r.Link); err != nil {
			return nil, err
		}
		if r.Seed != nil {
			link.Seed(*r.Seed)
		}
		s, err := link.Status()
		if err != nil {
			return nil, err
		}
		all = append(all, LinkStatus{named[i].name, s.Settings, s.Seed, LinkCounters(s.Out), LinkCounters(s.In)})
	}
	return all, nil
}

// closeLinks removes the TUN devices.
func (o *Owner) closeLinks() (err error) {
	for i := range o.members {
		if link := o.members[i].running; link != nil {
			err = errors.Join(err, link.Close())
		}
	}
	return err
}
