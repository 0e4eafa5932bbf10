package sockacct

//go:generate go tool bpf2go -cc clang-22 -strip llvm-strip-22 -target bpfel -type conn_row -type verdict -type loss sockacct sockacct.bpf.c -- -std=gnu23 -O2 -g -Wall -Werror -Wno-missing-declarations -mcpu=v3 -I/usr/include/x86_64-linux-gnu
