package batch

import "encoding/binary"

// kfake changes the timestamps of a batch with the LogAppendTime flag, but not its checksum, and would then drop the
// batch as corrupt when it loads the log. Such a batch is therefore stored with a bit that Kafka does not use, and gets
// the real flag when it is fetched.
const attrStoredAppendTime = 0x4000

// SetAppendTime changes a batch in place, to be stored with the given append time in Unix milliseconds.
func SetAppendTime(b []byte, millis int64) {
	binary.BigEndian.PutUint64(b[firstTimestampAt:], uint64(millis))
	binary.BigEndian.PutUint64(b[maxTimestampAt:], uint64(millis))
	setAttributes(b, Attributes(b)|attrStoredAppendTime)
}

// HasAppendTime reports whether a stored batch has passed [SetAppendTime].
func HasAppendTime(b []byte) bool { return Attributes(b)&attrStoredAppendTime != 0 }

// FlagAppendTimes gives each batch of a response that has an append time the LogAppendTime flag, in place.
func FlagAppendTimes(records []byte) {
	for b := range All(records) {
		if HasAppendTime(b) {
			setAttributes(b, Attributes(b)&^attrStoredAppendTime|AttrLogAppendTime)
		}
	}
}

// setAttributes replaces the attributes of a batch, and updates its checksum.
func setAttributes(b []byte, attributes uint16) {
	binary.BigEndian.PutUint16(b[AttributesAt:], attributes)
	binary.BigEndian.PutUint32(b[CRCAt:], checksum(b))
}
