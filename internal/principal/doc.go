// Package principal says which principal Apache Kafka gives a client.
//
// [ParseDN], [Subject] and [Canonical] read and print distinguished names as Java's X500Principal does. [Rules] applies
// ssl.principal.mapping.rules. [Listener.Principal] combines them with a listener's protocol and ssl.client.auth. The broker
// and the tools all use this package, so that they cannot disagree.
package principal
