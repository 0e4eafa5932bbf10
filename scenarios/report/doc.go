// Package report writes the results of a run of scenario suites: report.json for programs, junit.xml for CI and
// report.html for people.
//
// A spec adds its measurements with [Attach]: figures, checks, latency histograms, timelines and tables. After the run,
// [New] builds a [Report] from Ginkgo's report and these entries, and gives it a verdict. [Report.Write] writes the
// three files, which all show that verdict. The HTML is a single file that needs no other file and no network.
// html/template escapes all its text, because the names of software, users and certificates come from clients.
package report
