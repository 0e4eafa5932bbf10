// Package link defines how the engine sends requests to its backend, which is the embedded kfake or an upstream
// cluster. A [Backend] opens connections, and a [Conn] carries one request at a time, as a Kafka connection does.
// Packages engine and upstream each implement both interfaces. This package also encodes request frames and decodes
// response frames.
package link
