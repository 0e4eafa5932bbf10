// Package verdict decides the conditions of a planned step from what the clients saw. It does no I/O.
//
// A condition passes only on evidence. A counter has a denominator ([Group.basis]), and each rule in evidence.go names clients that
// an observation says nothing about.
package verdict
