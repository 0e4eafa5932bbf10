// Package kafkahome finds and downloads releases of Apache Kafka, and builds the commands that run them.
//
// A [Home] is a directory with libs/*.jar, as in a Kafka distribution. [At] opens an existing directory, and [Open]
// also accepts a .tgz archive. Downloaded versions are stored in [Dir], each in its own home. [Find] looks one up, and
// [Fetch] downloads one, which needs Maven and Java. The package starts no broker itself: [Home.Java] returns the
// command line for that. An [AOTCache] shortens that start.
package kafkahome
