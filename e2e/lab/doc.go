// Package lab tests labs, the broker, and the commands that inspect them.
package lab
