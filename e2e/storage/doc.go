// Package storage has black-box tests of the data that the engine stores and delivers, in a standalone broker and in
// `brokerlab engine`. They send raw requests, so that no client library retries or filters a wrong response.
package storage
