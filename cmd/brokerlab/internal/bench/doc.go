// Package bench implements the commands that put load on a broker: "bench", "fleet" and "limits size".
package bench
