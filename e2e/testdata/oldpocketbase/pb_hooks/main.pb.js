routerAdd('GET', '/ada', (e) => {
  const ada = e.app.findAuthRecordByEmail('users', 'ada@example.com');
  return e.redirect(302, `/api/files/users/${ada.id}/${ada.get('avatar')}`);
});
