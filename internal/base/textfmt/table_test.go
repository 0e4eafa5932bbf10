package textfmt

import (
	"strings"
	"testing"
)

func TestTablesAlignByDisplayWidth(t *testing.T) {
	t.Parallel()
	rows := [][]string{{"NAME", "N"}, {"注文係", "1"}, {"e\u0301", "22"}}
	for flags, want := range map[uint]string{
		0:          "NAME    N\n注文係  1\ne\u0301       22\n",
		AlignRight: "    NAME   N\n  注文係   1\n       e\u0301  22\n",
	} {
		var got strings.Builder
		Columns(&got, rows, flags)
		if got.String() != want {
			t.Errorf("Columns(%d) =\n%swant\n%s", flags, &got, want)
		}
	}
}

func TestOnlyFlexibleColumnsAreTruncated(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("注", TableWidth)
	var cut, whole strings.Builder
	if err := PrintTable(&cut, [][]string{{long, "end"}}, 0); err != nil || Width(cut.String()) != TableWidth || !strings.HasSuffix(cut.String(), "…  end\n") {
		t.Errorf("PrintTable with a flexible column = %q, %v, want %d columns", &cut, err, TableWidth)
	}
	if err := PrintTable(&whole, [][]string{{long, "end"}}); err != nil || whole.String() != long+"  end\n" {
		t.Errorf("PrintTable without a flexible column = %q, %v, want the whole value", &whole, err)
	}
}

func TestPrintHangingIndentsAndSplitsLongWords(t *testing.T) {
	t.Parallel()
	line := strings.Repeat("x", HelpWidth-4)
	var got strings.Builder
	want := "by: a b\n    " + line + "\n    xx c\n"
	if err := PrintHanging(&got, "by: ", "a \n b "+line+"xx c"); err != nil || got.String() != want {
		t.Errorf("PrintHanging = %q, %v, want %q", &got, err, want)
	}
}
