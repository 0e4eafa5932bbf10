// Package inspect implements the commands that show the state of running brokers: "connections", "clients", "limits",
// "cluster" and "ui".
package inspect
