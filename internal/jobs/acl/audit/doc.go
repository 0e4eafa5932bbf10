// Package audit analyzes whole sets of ACLs. [Diff] finds the decisions that a change of ACLs affects, [Matrix] lists
// what is allowed from which addresses, and [Lint] finds ACLs that cannot work as they seem to. [Fold] merges hosts
// into CIDR ranges, and [Expand] replaces ranges with exact hosts for older clusters.
//
// The analysis uses equivalence classes. The hosts of the ACLs split each address family into ranges within which all
// decisions are the same, and the patterns split the resource names in the same way. It is therefore enough to evaluate
// one address and one name from each class. Classes with ACLs of the same content, such as blocked addresses, share one
// evaluation. The decisions are always made by [acl.Authorizer], not by a second implementation in this package.
package audit
