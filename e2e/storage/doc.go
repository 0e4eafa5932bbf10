// Package storage tests from outside what the engine stores and delivers, in a standalone broker and in `brokerlab engine`. It
// sends raw requests, so that no client library retries or filters a wrong response.
package storage
