export default function Page() {
  return <h1>first edition</h1>;
}
