// Package benchlab prepares the labs that a benchmark measures. A [Variant] is a broker to measure, which runs in a
// [Temporary] lab. In any lab, a [Choice] selects the listeners to load. The package opens no client connection.
package benchlab
