// Package view declares each column of a table of connections once, for sorting, the terminal and the page, and the query that selects
// their rows.
package view
