// Package sasl authenticates clients.
//
// A [Server] holds a broker's SASL mechanisms and users. A [Session] authenticates one connection. The caller passes
// each request to [Session.Admit] before decoding it, and passes handshakes and tokens to the session. The session
// returns the response, whether to close the connection, and the authenticated principal. It does no I/O and reads no
// clock, so table tests can cover every rule of Kafka's protocol.
//
// A [Mapper] converts the subject of a client certificate to a principal name with ssl.principal.mapping.rules.
package sasl
