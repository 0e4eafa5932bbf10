//go:build linux

package bench

import (
	"fmt"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/jobs/bench/benchlab"
	"github.com/brokerlab/brokerlab/internal/jobs/bench/labcopy"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

// loadProperties makes the broker of --properties the base of the brokers to start. Without --target, that is Apache
// Kafka.
func (o *limitsSizeOptions) loadProperties(env cli.Env) error {
	config, err := serverconfig.LoadService(o.properties, o.service, nil)
	if err != nil {
		return cli.NotRun(err)
	}
	if err := o.checkListener(config); err != nil {
		return err
	}
	o.chooseListener(config)
	if len(o.products.targets) == 0 {
		o.products.targets = []string{strings.TrimSuffix("kafka:"+config.Release.Version, ":")}
	}
	broker := labcopy.From(config)
	o.products.base = benchlab.Base{Listeners: broker.Listeners, Configs: broker.Configs, Where: config.Where}
	if len(broker.LeftOut) > 0 {
		o.notCopied = append(o.notCopied, fmt.Sprintf("these configs of %s, which the lab leaves out or has its own "+
			"values for: %s", o.properties, strings.Join(broker.LeftOut, ", ")))
	}
	for _, note := range broker.Notes {
		o.notCopied = append(o.notCopied, "a SASL mechanism that a lab cannot run: "+note)
	}
	for _, w := range config.Warnings {
		fmt.Fprintln(env.Stderr, "brokerlab: warning: "+textfmt.Printable(w))
	}
	return o.useFileLimits(serverconfig.ResourcesOf(config))
}

// chooseListener gives --listener its default: the first TLS listener that only clients use, if there is one.
func (o *limitsSizeOptions) chooseListener(config *serverconfig.Config) {
	forBrokers, _ := serverconfig.BrokerListeners(config)
	isForBrokers := func(name string) bool { return slices.Contains(forBrokers, strings.ToUpper(name)) }
	forClients := slices.DeleteFunc(tlsListeners(config), isForBrokers)
	if o.listener == "" {
		o.listener = slices.Concat(forClients, tlsListeners(config))[0]
		if len(forClients) > 1 {
			o.warn("the limit is for %s together: divide it among them", strings.Join(forClients, " and "))
		}
	}
	o.interBroker = isForBrokers(o.listener)
	if isStrimzi := config.Release.Resource != ""; isStrimzi {
		o.strimziListener, _, _ = strings.Cut(strings.ToLower(o.listener), "-") // the operator appends the port
	}
}

// tlsListeners returns the names of the listeners with TLS, in the order of the configuration.
func tlsListeners(config *serverconfig.Config) (names []string) {
	for _, l := range config.Listeners {
		if l.TLS() {
			names = append(names, l.Name)
		}
	}
	return names
}

// checkListener refuses a configuration without a TLS listener to size, before a lab is started.
func (o *limitsSizeOptions) checkListener(config *serverconfig.Config) error {
	tlsNames := tlsListeners(config)
	isChosen := func(name string) bool { return strings.EqualFold(name, o.listener) }
	_, brokersKnown := serverconfig.BrokerListeners(config)
	switch {
	case len(tlsNames) == 0:
		return cli.NotRun(fmt.Errorf("%s has no SSL or SASL_SSL listener: only TLS connections are measured",
			o.properties))
	case o.listener == "" && !brokersKnown:
		return cli.Usage(fmt.Sprintf("the inter-broker listener of %s is a placeholder: give --listener with one of %s "+
			"that only clients use", o.properties, strings.Join(tlsNames, ", ")))
	case o.listener != "" && !slices.ContainsFunc(tlsNames, isChosen):
		return cli.Usage(fmt.Sprintf("invalid --listener %q: the TLS listeners of %s are %s",
			o.listener, o.properties, strings.Join(tlsNames, ", ")))
	}
	return nil
}
