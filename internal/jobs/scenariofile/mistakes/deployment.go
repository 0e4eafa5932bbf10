package mistakes

import "slices"

// checkDeployment finds what an operator, a JVM or an image's release of Kafka refuses. No target of a lab shows that.
func (c *checker) checkDeployment() {
	for _, j := range c.file.Joined() { // the rest of such a value is not compared
		if c.isFromFile(j.Key) {
			c.add(Mistake{Key: j.Key, Place: j.Where, Text: j.Why})
		}
	}
	if !c.file.IsComplete() {
		return
	}
	for _, r := range c.file.Refusals() {
		c.add(Mistake{Key: r.Key, Place: r.Where, Text: r.Why})
	}
	c.checkMissingRoles()
	if c.file.Container != nil {
		c.checkPorts()
		c.checkOtherServices()
		c.checkDataVolume()
	}
}

// checkDataVolume finds a volume for the image's data that Kafka does not write to.
func (c *checker) checkDataVolume() {
	const key, synonym = "log.dirs", "log.dir"
	volume, logDirs := c.file.UnusedDataVolume()
	if volume != "" && c.isFromFile(key) && c.isFromFile(synonym) { // an override names a directory of the lab
		c.add(Mistake{
			Key: key, Place: logDirs.Where, Override: emptied(key),
			Text: "a new container would have no records: the volume is at " + volume + ", but Kafka writes to " + logDirs.Value,
		})
	}
}

// checkMissingRoles finds a container of Kafka 4 that is not configured for KRaft.
func (c *checker) checkMissingRoles() {
	hasRoles := c.settings[rolesKey].Value != "" || c.isUnknown[rolesKey]
	if hasRoles {
		return
	}
	why := "the image has Kafka " + c.file.Release.Version
	if c.file.HasLatestImage() {
		why = "the image has no version, so it is the latest Kafka"
	}
	if c.file.HasLatestImage() || c.file.IsImageOfKafka4() {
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
			why := "Kafka " + c.file.Release.Version + " cannot advertise the controller listener " + name +
				"; that needs 3.9"
			c.refuse(advertisedKey, why, emptied(advertisedKey))
		}
	}
}
