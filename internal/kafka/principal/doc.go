// Package principal determines the principal that Apache Kafka gives a client.
//
// [ParseDN], [Subject] and [Canonical] parse and format distinguished names as Java's X500Principal does. [Rules]
// applies ssl.principal.mapping.rules. [Listener.Principal] combines them with a listener's protocol and
// ssl.client.auth. The broker and the tools all use this package, so that they cannot disagree.
package principal
