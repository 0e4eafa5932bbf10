// Package view defines the columns of connection tables, and the [Query] that selects their rows. Each column is
// defined once, and used for sorting, for terminal output and for the web page. An [Arranger] makes the rows of both.
package view
