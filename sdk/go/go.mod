module caxton

go 1.27
