package aclsource

import (
	"fmt"
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/observe/kafkaversion"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// This file finds the Kafka version of the cluster that a lab stands for.

// labVersion is the version that a lab file among the inputs gives.
type labVersion struct {
	kafkaversion.Version

	file     string
	isStated bool // by the key kafka-version
}

// takeVersionOfLab takes the version of the lab that states one, or that has given the settings.
func (r *reader) takeVersionOfLab() {
	for _, lab := range r.labs {
		if lab.isStated || lab.file == r.SettingsFrom {
			r.Version = lab.Version
		}
	}
}

// versionOfLab returns the first version that is known of: kafka-version, the config-file or the settings in acl-file,
// and the broker's own. brokerlab's broker decides as 4.4, but says nothing about a cluster whose files the lab reads.
func versionOfLab(lab *topology.Lab, acls *labACLs) (kafkaversion.Version, error) {
	if lab.KafkaVersion != "" {
		return kafkaversion.ForLab(lab.KafkaVersion, lab.KafkaVersionAt)
	}
	config := configFileOf(lab)
	if config == nil && acls.file != nil && acls.file.SettingsFrom != "" {
		config = acls.file.Config
	}
	version, _ := kafkaversion.ForFiles("", config) // an invalid value gives no version
	if version.Known {
		return version, nil
	}
	if acl.CountCIDR(Bindings(acls.omitted)) > 0 { // its broker is not the cluster's, which ignores them
		return kafkaversion.Default(), nil
	}
	version = kafkaversion.Default()
	if n := checkedBroker(lab); n != nil && (config == nil || n.Version != "") {
		version = kafkaversion.ForNode(n.Version)
		version.Known, version.Source = true, "the lab's node "+n.Name
	}
	return version, nil
}

// checkRanges refuses a lab whose broker would match a CIDR host that its cluster does not, or may not.
func checkRanges(lab *topology.Lab, acls *labACLs) error {
	version, err := versionOfLab(lab, acls)
	n := checkedBroker(lab)
	matchesInLab := n != nil && kafkaversion.ForNode(n.Version).CIDR
	if err != nil || !matchesInLab || version.Known && version.CIDR {
		return err
	}
	var judged []Entry
	if version.Known {
		judged = slices.Concat(acls.created, addedBySteps(lab))
	} else if acls.file != nil { // the lab file's own ACLs are for the lab's broker
		judged = acls.file.Entries
	}
	b := (&Setup{Entries: judged, ACLs: Bindings(judged)}).decidingRange()
	switch {
	case b == nil:
		return nil
	case !version.Known:
		return fmt.Errorf("%s\nCIDR hosts match nobody before Kafka 4.4, and the cluster's version is not known: "+
			`add it to the lab file, as in kafka-version: "4.4"`, b.Text())
	}
	return fmt.Errorf("%s\nThis CIDR host matches nobody on %s, but the lab's broker would match it. "+
		`Write exact hosts (brokerlab acls expand), or add kafka-version: "4.4" to test the cluster after its upgrade`, b.Text(), version)
}

// addedBySteps returns the ACLs that the steps of a scenario add.
func addedBySteps(lab *topology.Lab) (all []Entry) {
	if lab.Scenario == nil {
		return nil
	}
	for i := range lab.Scenario.Steps {
		added, _ := listedEntries(lab.Scenario.Steps[i].AddACLs, nil) // the step itself reports an invalid ACL
		all = append(all, added...)
	}
	return all
}
