// Package benchgate decides whether runs of the connection benchmark pass: it checks them against assertions and a
// saved baseline.
//
// Its only input from a run is the [connbench.Result], so a saved run gets the same outcome as the live one. Each check
// passes, fails or is "not measured". A check that is not measured never counts as passed. Neither does a run that
// ended early for a reason that no check covers. The outcome is a [Report], which renders as text, JUnit XML and a
// section of the HTML report.
package benchgate
