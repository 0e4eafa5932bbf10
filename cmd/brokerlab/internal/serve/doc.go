// Package serve implements the commands that run a server: "broker" and "engine".
package serve
