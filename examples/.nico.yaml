# The same machines once more, in the form of the Python implementation.
ignore: [reference/**]
