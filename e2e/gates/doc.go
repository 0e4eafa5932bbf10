// Package gates tests that a scenario fails after a harmful change, and names the cause.
package gates
