package plan

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// checkModel refuses what the model of a group's library cannot run.
func checkModel(c *topology.Clients) error {
	var problems []error
	app := c.App
	if limit, config := ModelOf(c).MaxRecordSize(); c.RecordSize > limit {
		problems = append(problems, fmt.Errorf("%s: record-size is %d bytes, and the default %s of %s leaves room for %d: "+
			"use smaller records, or real: true with that property", c.At, c.RecordSize, config, app.Name, limit))
	}
	if app.Version != "" {
		problems = append(problems, fmt.Errorf("%s: version chooses the release of a real library: add real: true, or remove version", app.Places["version"]))
	}
	return errors.Join(append(problems, checkProperties(app)...)...)
}

// checkProperties returns what the model or its library rejects, each at its property.
func checkProperties(app *topology.App) []error {
	var problems []error
	model := fleet.App{Name: app.Name, Properties: maps.Clone(app.Properties)}
	for {
		err := model.Validate()
		invalid, ok := errors.AsType[*condition.KeyError](err)
		if !ok {
			return append(problems, err)
		}
		if app.Consumer() && isMemberProperty(invalid.Key) {
			err = fmt.Errorf("%s is for consumers that join their group: add subscribe: true", invalid.Key)
		}
		problems = append(problems, fmt.Errorf("%s: %w", app.Places["properties."+invalid.Key], err))
		delete(model.Properties, invalid.Key)
	}
}

// doubtIdleModel doubts a modelled consumer that is idle for longer than a link or a broker allows. A real one never is.
func (p *checker) doubtIdleModel(c *topology.Clients) {
	if !c.App.Consumer() {
		return
	}
	if timeout, of := p.shortestIdleTimeout(c); timeout > 0 && c.Every >= timeout {
		p.doubt("%s: the model of group %s sends nothing for %v, which reaches %s. A real consumer fetches every 500 ms, and one that "+
			"subscribes also sends heartbeats: give the group every: %v, or real: true", c.At, c.Name, c.Every, of, timeout/2)
	}
}

// shortestIdleTimeout returns the least idle timeout that a group's connections meet in any step, and whose it is; 0 if there is none.
func (p *checker) shortestIdleTimeout(c *topology.Clients) (shortest time.Duration, of string) {
	consider := func(timeout time.Duration, format, name string) {
		if timeout > 0 && (shortest == 0 || timeout < shortest) {
			shortest = timeout
			of = fmt.Sprintf(format, name, timeout)
		}
	}
	const ofLink = "the idle-timeout of %s, %v"
	for _, subnet := range p.File.Subnets {
		if !slices.ContainsFunc(c.Origins(), func(o topology.Origin) bool { return o.Subnet == subnet.Name }) {
			continue
		}
		if subnet.Link != nil {
			consider(subnet.Link.IdleTimeout, ofLink, subnet.Name)
		}
		for _, s := range p.changes {
			if timeout := s.Links[subnet.Name].IdleTimeout; timeout != nil {
				consider(*timeout, ofLink, subnet.Name)
			}
		}
	}
	for _, timeout := range p.idleTimeoutsOf(c.Broker) {
		consider(timeout, "the connections.max.idle.ms of %s, %v", c.Broker)
	}
	return shortest, of
}

// idleTimeoutsOf returns the values that a broker's connections.max.idle.ms has during the scenario, with 0 if it is not set.
func (p *checker) idleTimeoutsOf(broker string) []time.Duration {
	if p.idleTimeouts[broker] == nil {
		var all []time.Duration
		for _, state := range p.configStates() {
			ms, _ := strconv.ParseInt(strings.TrimSpace(state.Node(broker).Config("connections.max.idle.ms")), 10, 32)
			all = append(all, time.Duration(ms)*time.Millisecond)
		}
		p.idleTimeouts[broker] = slices.Compact(all)
	}
	return p.idleTimeouts[broker]
}
