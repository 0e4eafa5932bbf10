package cli

// SummaryWidth is how many columns the summary of a command has at most.
const SummaryWidth = 100
