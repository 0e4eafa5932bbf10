// Package link defines how the engine talks to a data plane: a [Plane] opens links, and a [Link] carries one request at a time,
// as a Kafka connection does. The embedded kfake and package upstream implement both.
package link
