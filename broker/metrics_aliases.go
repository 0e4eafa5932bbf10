package broker

import (
	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

// metricAlias is an additional name of a kafka_network_* series.
type metricAlias struct {
	name string
	// if not empty, the value of an extra label "name"; jmx_exporter puts the MBean's name there if no rule matches
	mbean string
}

// metricAliases maps the name of a series to the names under which jmx_exporter exports the same Kafka MBean. These
// names follow jmx_exporter's example rules for Kafka and Strimzi's rules, which differ only in the spelling of
// "_percent". Neither set of rules exports the acceptor's rates, so these have the names that jmx_exporter uses without
// rules.
func metricAliases() map[string][]metricAlias {
	const blocked = "AcceptorBlockedPercent"
	return map[string][]metricAlias{
		"kafka_network_requestmetrics_requestspersec_count": {
			{name: "kafka_network_requestmetrics_requests_total"},
		},
		"kafka_network_requestmetrics_errorspersec_count": {
			{name: "kafka_network_requestmetrics_errors_total"},
		},
		"kafka_network_requestchannel_requestqueuesize_value": {
			{name: "kafka_network_requestchannel_requestqueuesize"},
		},
		"kafka_network_connectionquotas_connectionscount_value": {
			{name: "kafka_network_connectionquotas_connectionscount"},
		},
		"kafka_network_connectionquotas_sslconnectionscount_value": {
			{name: "kafka_network_connectionquotas_sslconnectionscount"},
		},
		"kafka_network_socketserver_expiredconnectionskilledcount_value": {
			{name: "kafka_network_socketserver_expiredconnectionskilledcount"},
		},
		"kafka_network_acceptor_acceptorblockedpercent_meanrate": {
			{"kafka_network_acceptor_meanrate", blocked},
		},
		"kafka_network_acceptor_acceptorblockedpercent_oneminuterate": {
			{"kafka_network_acceptor_oneminuterate", blocked},
		},
		"kafka_network_acceptor_acceptorblockedpercent_fiveminuterate": {
			{"kafka_network_acceptor_fiveminuterate", blocked},
		},
		"kafka_network_acceptor_acceptorblockedpercent_fifteenminuterate": {
			{"kafka_network_acceptor_fifteenminuterate", blocked},
		},
		"kafka_network_processor_idlepercent_value": {
			{name: "kafka_network_processor_idlepercent"}, {name: "kafka_network_processor_idle_percent"},
		},
		"kafka_network_socketserver_networkprocessoravgidlepercent_value": {
			{name: "kafka_network_socketserver_networkprocessoravgidlepercent"},
			{name: "kafka_network_socketserver_networkprocessoravgidle_percent"},
		},
	}
}

// withAliases wraps g so that it also returns each series under its aliases, with the values of the same scrape.
func withAliases(g prometheus.Gatherer) prometheus.Gatherer {
	table := metricAliases()
	return prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		families, err := g.Gather()
		var aliasFamilies []*dto.MetricFamily
		for _, f := range families {
			for _, a := range table[f.GetName()] {
				aliasFamilies = append(aliasFamilies, a.copyFamily(f))
			}
		}
		return append(families, aliasFamilies...), err
	})
}

// copyFamily returns a copy of a counter or gauge family with the alias's name and labels.
func (a metricAlias) copyFamily(f *dto.MetricFamily) *dto.MetricFamily {
	out := &dto.MetricFamily{Name: &a.name, Help: f.Help, Type: f.Type}
	for _, m := range f.GetMetric() {
		var labels []*dto.LabelPair
		for _, l := range m.GetLabel() {
			if l.GetName() == "networkprocessor" { // jmx_exporter's rules keep Kafka's camel case in label names
				l = &dto.LabelPair{Name: new("networkProcessor"), Value: l.Value}
			}
			labels = append(labels, l)
		}
		if a.mbean != "" {
			labels = append(labels, &dto.LabelPair{Name: new("name"), Value: &a.mbean})
		}
		out.Metric = append(out.Metric, &dto.Metric{Label: labels, Counter: m.GetCounter(), Gauge: m.GetGauge()})
	}
	return out
}
