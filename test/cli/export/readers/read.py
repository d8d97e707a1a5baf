"""Prints a Parquet export as the named library reads it: one JSON object with a list for each column."""
import json
import sys

reader, path = sys.argv[1:]

if reader == 'pyarrow':
    import pyarrow.parquet

    table = pyarrow.parquet.ParquetFile(path).read()
    columns = table.set_column(2, 'time', table['time'].cast('int64')).to_pydict()
elif reader == 'polars':
    import polars

    # polars gives a JSON column as bytes, whichever program wrote it.
    converted = [polars.col('time').dt.epoch('ms'), polars.col('value').cast(polars.String)]
    columns = polars.read_parquet(path).with_columns(converted).to_dict(as_series=False)
else:
    import pandas

    frame = pandas.read_parquet(path, engine='fastparquet')
    times = frame['time'].dt.as_unit('ms').astype('int64').astype(object).where(frame['time'].notna(), None)
    columns = frame.assign(time=times).to_dict('list')

print(json.dumps(columns, default=bytes.hex))
