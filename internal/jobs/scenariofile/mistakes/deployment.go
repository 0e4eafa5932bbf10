package mistakes

import "slices"

// checkDeployment finds what an operator, a JVM or an image's release of Kafka refuses. No target of a lab shows that.
func (c *checker) checkDeployment() {
	if !c.file.IsComplete() {
		return
	}
	for _, r := range c.file.Refusals() {
		c.add(Mistake{Key: r.Key, Place: r.Where, Text: r.Why})
	}
	c.checkMissingRoles()
}

// checkMissingRoles finds a container of Kafka 4 that is not configured for KRaft.
func (c *checker) checkMissingRoles() {
	hasRoles := c.settings[rolesKey].Value != "" || c.isUnknown[rolesKey]
	if hasRoles {
		return
	}
	// A gate of the first version must keep its result, and its image without a tag may have been pulled long ago.
	accepted := c.node.ConfigSource.Accepted
	isFirstVersion := accepted != nil && accepted.Version == 1
	isLatest := c.file.HasLatestImage() && !isFirstVersion
	why := "the image has Kafka " + c.file.Release.Version
	if isLatest {
		why = "the image has no version, so it is the latest Kafka"
	}
	if isLatest || c.file.IsImageOfKafka4() {
		c.add(Mistake{
			Key: rolesKey, Place: c.file.Release.Place(), Override: emptied(rolesKey),
			Text: "Kafka would not start: " + why + ", which needs this config and has no ZooKeeper mode",
		})
	}
}

// checkAdvertisedController finds a controller listener among the advertised ones, which Kafka allows from 3.9.
func (c *checker) checkAdvertisedController() {
	if !c.file.IsBefore(3, 9) {
		return
	}
	for _, name := range c.namesIn(advertisedKey) {
		if slices.Contains(c.list(controllersKey), name) {
			why := "Kafka " + c.file.Release.Version + " cannot advertise the controller listener " + name + "; that needs 3.9"
			c.refuse(advertisedKey, why, emptied(advertisedKey))
		}
	}
}
