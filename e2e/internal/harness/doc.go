// Package harness has the helpers that e2e and its subject packages share. They run the brokerlab binary, decode its
// results, and bound how many tests of one process run at once. A package that uses them calls [Main] from its TestMain.
package harness
