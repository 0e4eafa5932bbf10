package serverconfig

// DescriptorReserve is how many file descriptors below its limit a brokerlab broker stops accepting connections.
func DescriptorReserve(limit int) int { return max(64, limit/64) }
