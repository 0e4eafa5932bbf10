// Package program starts, stops and judges the users' programs of a scenario: those of exec steps and of nodes.
package program
